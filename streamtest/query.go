package streamtest

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/stream"
)

// App returns an app that answers questions about state (see stream.App.Store), as one that runs does. It commits first, as
// does whatever looks at results. It cannot be run, and is used by the goroutine of the test.
// Its HTTP handlers may be served by an httptest.Server, as long as requests do not overlap with steps of the test.
func (d *Driver) App() *stream.App {
	return hooks.AppOf(d.top, d.plan, holder{d}, appRuntime{d}).(*stream.App)
}

// A holder answers for all partitions.
type holder struct{ d *Driver }

// Ask implements query.Router.
func (h holder) Ask(ctx context.Context, r query.Request) (query.Answer, error) {
	s, err := h.Store(r.Store)
	if err != nil {
		return query.Answer{}, err
	}
	return query.Sweep(ctx, s, r, h.Answer)
}

// Stores implements query.Stores.
func (h holder) Stores() ([]query.Store, error) { return h.d.plan.Stores(h.d.layout.tasks), nil }

// Store implements query.Stores.
func (h holder) Store(name string) (query.Store, error) {
	for _, s := range h.d.plan.Stores(h.d.layout.tasks) {
		if s.Name == name {
			return s, nil
		}
	}
	return query.Store{}, fmt.Errorf("%w as %q", query.ErrUnknownStore, name)
}

var errDown = query.Classify(errors.New("the app is down"), query.ErrStopped)

// Answer implements query.Holder. All records that were sent are processed, and so those of Request.After are.
func (h holder) Answer(ctx context.Context, partition int32, r query.Request) (query.Answer, error) {
	h.d.t.Helper()
	if h.d.stopped == nil {
		h.d.commit()
	}
	s, err := h.Store(r.Store)
	if err != nil {
		return query.Answer{}, err
	}
	if h.d.stopped != nil {
		return query.Answer{}, errors.Join(errDown, h.d.stopped)
	}
	h.d.opts.sight.see()
	v := h.d.db.View(s.Name, partition)
	if s.Everywhere {
		v = h.d.db.GlobalView(s.Name)
	}
	return query.Look(ctx, s, v, r, h.show)
}

// show opens the views that were asked.
func (h holder) show() {
	for _, w := range h.d.workers {
		for _, t := range w.tasks {
			for t.Show() {
			}
		}
	}
}
