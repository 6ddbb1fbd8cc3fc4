package engine

import (
	"context"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/storage/topics"
)

var (
	_ query.Holder = (*Engine)(nil)
	_ query.Stores = (*Engine)(nil)
)

// Stores implements query.Stores.
func (e *Engine) Stores() ([]query.Store, error) {
	if phase, _ := e.phase.Load().(string); phase == phaseStopped {
		return nil, query.ErrStopped
	}
	if stores := e.stores.Load(); stores != nil {
		return *stores, nil
	}
	return nil, fmt.Errorf("%w: the app is starting", query.ErrNotReady)
}

// Store implements query.Stores.
func (e *Engine) Store(name string) (query.Store, error) {
	stores, err := e.Stores()
	if err != nil {
		return query.Store{}, err
	}
	var names []string
	for _, store := range stores {
		if store.Name == name {
			return store, nil
		}
		if store.Refuses == "" {
			names = append(names, store.Name)
		}
	}
	return query.Store{}, fmt.Errorf("%w %q; available stores: %s", query.ErrUnknownStore, name, strings.Join(names, ", "))
}

// A shape is what those go by who ask for state: the engine's own changes with the topics that patterns match.
type shape struct {
	plan   *graph.Plan
	layout *topics.Layout
}

// openStores lets others ask, once it is known how many tasks there are.
func (e *Engine) openStores() {
	stores := e.cfg.Plan.Stores(func(store *graph.Sub) int32 { return e.layout.Tasks[store.ID] })
	e.shown.Store(&shape{e.cfg.Plan, e.layout})
	e.stores.Store(&stores)
}

// QueryPartition implements query.Holder.
func (e *Engine) Answer(ctx context.Context, partition int32, r query.Request) (query.Answer, error) {
	store, err := e.Store(r.Store)
	if err == nil {
		err = store.Check(r)
	}
	if err != nil {
		return query.Answer{}, err
	}
	if store.Everywhere {
		return e.queryGlobal(ctx, store, r)
	}
	t := assignor.Task{Sub: int32(store.Sub), Partition: partition}
	if assigned, _ := e.owns(t); !assigned {
		return e.queryStandby(ctx, store, t, r)
	}
	need, err := e.awaitUpstream(ctx, store, partition, r.After)
	if err != nil {
		return query.Answer{}, err
	}
	v := e.db.View(store.Name, partition)
	if v == nil {
		return query.Answer{}, fmt.Errorf("store %s, partition %d: %w", store.Name, partition, query.ErrNotReady)
	}
	var a query.Answer
	if err = e.awaitView(ctx, store, partition, v, need); err == nil {
		a, err = query.Look(ctx, store, v, r, e.requestViews)
	}
	if _, confirmed := e.owns(t); err == nil && !confirmed { // a new owner may have committed newer state
		err = fmt.Errorf("%w: group membership is unconfirmed, or the task is being reassigned", query.ErrNotReady)
	}
	if err != nil {
		return query.Answer{}, fmt.Errorf("store %s, partition %d: %w", store.Name, partition, err)
	}
	return a, nil
}

// Owns reports whether a task is assigned to one of the workers, and whether that ownership is confirmed. A process
// that was paused or partitioned from the brokers may have lost the task without noticing.
func (e *Engine) owns(t assignor.Task) (assigned, confirmed bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, w := range e.workers {
		if assigned, confirmed = w.Owns(task.ID(t)); assigned {
			return assigned, confirmed
		}
	}
	return false, false
}

// RequestViews makes the workers open the store views that queries are waiting for.
func (e *Engine) requestViews() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, w := range e.workers {
		w.Show()
	}
}
