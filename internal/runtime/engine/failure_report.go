package engine

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/data/redact"
	"github.com/weirstream/weir/internal/query/activity"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// A failure is a reason for not being ready that needs attention, unlike a start or a restore.
type failure struct{ error }

func (f failure) Unwrap() error { return f.error }

// failure returns why the instance or one of its captures needs attention, or nil.
func (e *Engine) failure() error {
	if f, ok := errors.AsType[failure](e.Ready()); ok {
		return f
	}
	if e.cfg.CapturesReady != nil {
		return e.cfg.CapturesReady()
	}
	return nil
}

// A failureReport publishes an instance's failure in its group metadata, where commands find it without a port. The group also forgets it
// with the instance.
//
// Only a rebalance changes that metadata. So a change must last before it is published, and restores are left out: in a rolling restart,
// the rebalance after one instance's restore would wait for the next instance, which has just stopped.
type failureReport struct {
	check  func() error
	rejoin func()

	published atomic.Value // string
}

const (
	failureCheckInterval = time.Second
	checksBeforeReport   = 5
)

// text returns what /readyz says about the failure, or "". It is safe for concurrent use.
func (r *failureReport) text() string {
	text, _ := r.published.Load().(string)
	return text
}

func (r *failureReport) run(ctx context.Context) error {
	for differing := 0; sleep.For(ctx, failureCheckInterval) == nil; {
		text := ""
		if err := r.check(); err != nil {
			text = activity.ErrorText(errors.New(redact.Public(err)))
		}
		if (text == "") == (r.text() == "") {
			differing = 0
			r.published.Store(text) // for the next rebalance, whatever its cause
		} else if differing++; differing == checksBeforeReport {
			differing = 0
			r.published.Store(text)
			r.rejoin()
		}
	}
	return nil
}
