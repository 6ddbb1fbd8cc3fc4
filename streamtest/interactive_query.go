package streamtest

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/sys/errclass"
	"github.com/weirstream/weir/stream"
)

// App returns a [stream.App] for testing interactive queries (see [stream.App.Store]). Each query commits first. The
// app cannot be run, and must be used from the test's goroutine. Its HTTP handlers may be served by an httptest.Server,
// as long as requests do not overlap with test steps.
func (d *Driver) App() *stream.App {
	return hooks.AppOf(d.top, d.plan, queryBackend{d}, appRuntime{d}).(*stream.App)
}

// A queryBackend serves interactive queries for all partitions.
type queryBackend struct{ d *Driver }

// Query implements query.Router.
func (h queryBackend) Query(ctx context.Context, r query.Request) (query.Result, error) {
	s, err := h.Store(r.Store)
	if err != nil {
		return query.Result{}, err
	}
	return query.Dispatch(ctx, s, r, h.QueryPartition)
}

// Stores implements query.Stores.
func (h queryBackend) Stores() ([]query.Store, error) { return h.d.plan.Stores(h.d.layout.tasks), nil }

// Store implements query.Stores.
func (h queryBackend) Store(name string) (query.Store, error) {
	for _, s := range h.d.plan.Stores(h.d.layout.tasks) {
		if s.Name == name || s.Declared != "" && s.Declared == name {
			return s, nil
		}
	}
	return query.Store{}, fmt.Errorf("%w %q", query.ErrUnknownStore, name)
}

var errDown = errclass.Mark(errors.New("the app is down"), query.ErrStopped)

// QueryPartition implements query.Holder. It processes all sent records first, so Request.After is always satisfied.
func (h queryBackend) QueryPartition(ctx context.Context, partition int32, r query.Request) (query.Result, error) {
	h.d.t.Helper()
	if h.d.stopped == nil {
		h.d.commit()
	}
	s, err := h.Store(r.Store)
	if err != nil {
		return query.Result{}, err
	}
	if h.d.stopped != nil {
		return query.Result{}, errors.Join(errDown, h.d.stopped)
	}
	h.d.opts.observer.markSeen()
	v := h.d.db.View(s.Name, partition)
	if s.Global {
		v = h.d.db.GlobalView(s.Name)
	}
	return query.ReadView(ctx, s, v, r, h.publishViews)
}

// publishViews publishes the store views that queries have requested.
func (h queryBackend) publishViews() {
	for _, w := range h.d.workers {
		for _, t := range w.tasks {
			for t.Show() {
			}
		}
	}
}
