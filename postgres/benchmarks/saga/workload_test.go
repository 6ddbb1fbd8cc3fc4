//weir:integration
package main

import (
	"context"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

func TestLedgerRejectsWrongOutcomes(t *testing.T) {
	for name, c := range map[string]struct {
		id        int
		actions   []string
		completed bool
		ends      int
		correct   bool
	}{
		"completed":     {1, completedActions, true, 1, true},
		"compensated":   {9, compensatedActions, false, 1, true},
		"missing step":  {1, completedActions[:3], true, 1, false},
		"missing undo":  {9, compensatedActions[:4], false, 1, false},
		"wrong outcome": {9, compensatedActions, true, 1, false},
		"ended twice":   {1, completedActions, true, 2, false},
	} {
		ctx, fail := context.WithCancelCause(t.Context())
		l, o, refused := newLedger(fail), newOrder(c.id), false
		l.begin(c.id, time.Now())
		for _, action := range c.actions {
			receipt, err := l.perform(action, o)
			if refused = refused || err != nil; !refused {
				o = o.with(receipt)
			}
		}
		for range c.ends {
			l.end(o, c.completed)
		}
		if err := context.Cause(ctx); (err == nil) != c.correct {
			t.Errorf("%s: the ledger reported %v", name, err)
		}
	}
}
