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
	if phase, _ := e.phase.Load().(string); phase == stopped {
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
	for _, s := range stores {
		if s.Name == name {
			return s, nil
		}
		if s.Refuses == "" {
			names = append(names, s.Name)
		}
	}
	return query.Store{}, fmt.Errorf("%w as %q: there are %s", query.ErrUnknownStore, name, strings.Join(names, ", "))
}

// A shape is what those go by who ask for state: the engine's own changes with the topics that patterns match.
type shape struct {
	plan   *graph.Plan
	layout *topics.Layout
}

// openStores lets others ask, once it is known how many tasks there are.
func (e *Engine) openStores() {
	stores := e.cfg.Plan.Stores(func(s *graph.Sub) int32 { return e.layout.Tasks[s.ID] })
	e.shown.Store(&shape{e.cfg.Plan, e.layout})
	e.stores.Store(&stores)
}

// Answer implements query.Holder.
func (e *Engine) Answer(ctx context.Context, partition int32, r query.Request) (query.Answer, error) {
	s, err := e.Store(r.Store)
	if err == nil {
		err = s.Check(r)
	}
	if err != nil {
		return query.Answer{}, err
	}
	if s.Everywhere {
		return e.answerGlobal(ctx, s, r)
	}
	t := assignor.Task{Sub: int32(s.Sub), Partition: partition}
	if given, _ := e.owns(t); !given {
		return e.answerCopy(ctx, s, t, r)
	}
	need, err := e.trace(ctx, s, partition, r.After)
	if err != nil {
		return query.Answer{}, err
	}
	v := e.db.View(s.Name, partition)
	if v == nil {
		return query.Answer{}, fmt.Errorf("store %s, partition %d: %w", s.Name, partition, query.ErrNotReady)
	}
	var a query.Answer
	if err = e.reached(ctx, s, partition, v, need); err == nil {
		a, err = query.Look(ctx, s, v, r, e.showState)
	}
	if _, sure := e.owns(t); err == nil && !sure { // it was the state, unless somebody has gone on with it meanwhile
		err = fmt.Errorf("%w: the group has not been heard of, or moves the task", query.ErrNotReady)
	}
	if err != nil {
		return query.Answer{}, fmt.Errorf("store %s, partition %d: %w", s.Name, partition, err)
	}
	return a, nil
}

// owns reports whether a worker of the instance was given a task, and whether nobody else can have it yet: a process that was
// paused, or cut off, does not know what others have done since.
func (e *Engine) owns(t assignor.Task) (given, sure bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, w := range e.workers {
		if given, sure = w.Owns(task.ID(t)); given {
			return given, sure
		}
	}
	return false, false
}

// showState has the workers let others see the state of their tasks.
func (e *Engine) showState() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, w := range e.workers {
		w.Show()
	}
}
