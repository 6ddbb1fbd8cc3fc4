package stream

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// A Store answers questions about the rows of a table while the app runs, from any goroutine: what is committed, and
// nothing else. Each answer is the state at one commit, never older than an answer before it.
//
//	v, ok, err := app.Store(counts).Get(ctx, "JFK")
type Store[K, V any] struct {
	question
	key   serde.Serde[K]
	value serde.Serde[V]
}

// Windows is a Store for a table over windows or sessions. Those that have closed are not there any more: their final
// results have gone on (see WindowedTable.Final), and a table that is made of those can be asked for as long as it keeps them.
type Windows[K, V any] struct{ store Store[K, V] }

// Store returns what answers questions about t, a table of the app's topology. It can be had before the app runs.
func (a *App) Store[K, V any](t Table[K, V]) Store[K, V] {
	s := asks[K, V](a, t.h.top, t.out.node)
	if s.wrong == nil && !t.out.isStored() {
		s.wrong = errComputed(t.out)
	}
	return s
}

// Windows returns what answers questions about t, a table of the app's topology. It can be had before the app runs.
func (a *App) Windows[K, V any](t WindowedTable[K, V]) Windows[K, V] {
	return Windows[K, V]{asks[K, V](a, t.h.top, t.out.node)}
}

// Global returns what answers questions about t, a table of the app's topology that every instance has whole: the one that is
// asked answers by itself, as far as it has read the topic. Store.After takes records of that topic. Rows have no time.
func (a *App) Global[K, V any](t GlobalTable[K, V]) Store[K, V] {
	s := Store[K, V]{question{router: a.router, store: t.n.Name}, t.key, t.value}
	s.wrong = a.lacks(t.n)
	return s
}

// Queried says that the table is there to be asked (see App.Global): no stream need look into it.
func (t GlobalTable[K, V]) Queried[_ OnDemand]() GlobalTable[K, V] {
	t.n.Use()
	return t
}

// Queried says that the table is there to be asked (see App.Store): nothing need read its updates.
func (t Table[K, V]) Queried[_ OnDemand]() Table[K, V] {
	t.out.node.Use()
	return t
}

// Queried says that the table is there to be asked (see App.Windows): nothing need read its results. Windows that overlap are
// then kept whole, as they are where there are Updates.
func (t WindowedTable[K, V]) Queried[_ OnDemand]() WindowedTable[K, V] {
	t.out.looked = true
	t.out.node.Use()
	return t
}

func asks[K, V any](a *App, top *Topology, n *graph.Node) Store[K, V] {
	key, kerr := serdeOf[K](top)
	value, verr := valueSerdeOf[V](top)
	s := Store[K, V]{question{router: a.router, store: n.Name, wrong: errors.Join(kerr, verr)}, key, value}
	if err := a.lacks(n); err != nil {
		s.wrong = err
	}
	return s
}

// lacks returns an error if a table is another topology's.
func (a *App) lacks(n *graph.Node) error {
	if slices.Contains(a.plan.Nodes, n) {
		return nil
	}
	return fmt.Errorf("table %s (%s) is not of the topology of app %s", n.Name, n.Where, a.name)
}

// errComputed is what is said of a table that has no store.
func errComputed[K, V any](t *tableOutlets[K, V]) error {
	return fmt.Errorf("table %s (%s) is computed from %s and keeps no rows: ask that, or keep the rows in a store, "+
		"as by Updates().ToTable(name)", t.node.Name, t.node.Where, namesOf(t.roots))
}

func namesOf(nodes []*graph.Node) (names string) {
	for i, n := range nodes {
		if i > 0 {
			names += " and "
		}
		names += n.Name
	}
	return names
}

// Get returns the value of a key, and whether it has one. If other producers partition the input of the store, Get searches all
// partitions before it reports a key as absent. Errors that match ErrStoreUnavailable can be retried.
func (s Store[K, V]) Get(ctx context.Context, key K) (V, bool, error) {
	r, ok, err := s.GetRecord(ctx, key)
	return r.Value, ok, err
}

// GetRecord is Get with the time of the latest record that went into the row.
func (s Store[K, V]) GetRecord(ctx context.Context, key K) (r Record[K, V], ok bool, err error) {
	k, err := s.key.Append([]byte{}, key)
	if err != nil {
		return r, false, s.failed(fmt.Errorf("cannot encode the key: %w", err))
	}
	a, err := s.ask(ctx, query.Request{Kind: query.Get, Key: k})
	if err != nil || len(a.Rows) == 0 {
		return r, false, err
	}
	r, err = s.record(a.Rows[0])
	return r, err == nil, err
}

// Range yields the rows whose keys are in [from, to). The rows of one partition come in key order; there is no order between
// partitions. Numbers, strings, times and types with a Compare or Cmp method have their natural order with any serde, though one
// that does not preserve it (see serde.OrderOf) may cost a scan of the store. Other keys are ordered by their bytes. Rows are
// read a page at a time, and each page is the state at a commit of its own. An error ends it.
func (s Store[K, V]) Range(ctx context.Context, from, to K) iter.Seq2[Record[K, V], error] {
	return s.stretches(ctx, query.Request{Kind: query.Range}, s.between(from, to))
}

// All yields all rows, a partition after the other, and in each in the order of the keys' bytes. See Range for what else holds.
func (s Store[K, V]) All(ctx context.Context) iter.Seq2[Record[K, V], error] {
	return s.rows(ctx, query.Request{Kind: query.Range})
}

// Stale returns a store that may also be answered by an instance which keeps a copy of the state, as long as that is no
// older than d. It answers while a task moves, or its instance is gone.
func (s Store[K, V]) Stale(d time.Duration) Store[K, V] { s.stale = d; return s }

// After returns a store whose answers hold what came of the given records, as of those that the caller has just written:
// it waits until they are processed.
func (s Store[K, V]) After(records ...Origin) Store[K, V] { s.question = s.since(records); return s }

// Get returns the value of a key in the window that begins at start, and whether it has one.
func (w Windows[K, V]) Get(ctx context.Context, key K, start time.Time) (v V, ok bool, err error) {
	for r, err := range w.Fetch(ctx, key, start, start.Add(time.Millisecond)) {
		return r.Value, err == nil, err
	}
	return v, false, nil
}

// Fetch yields the windows of a key that begin in [from, to), in the order of time, or its sessions that have a part in it.
// A zero time stands for no bound.
func (w Windows[K, V]) Fetch(ctx context.Context, key K, from, to time.Time) iter.Seq2[Record[K, V], error] {
	k, err := w.store.key.Append([]byte{}, key)
	if err != nil {
		return w.store.fails(w.store.failed(fmt.Errorf("cannot encode the key: %w", err)))
	}
	return w.store.rows(ctx, query.Request{Kind: query.Windows, Key: k, Start: bound(from, math.MinInt64), End: bound(to, math.MaxInt64)})
}

// All is Fetch for every key: a partition after the other, and in each by window and key; sessions in no order. See
// Store.Range for what else holds.
func (w Windows[K, V]) All(ctx context.Context, from, to time.Time) iter.Seq2[Record[K, V], error] {
	return w.store.rows(ctx, query.Request{Kind: query.All, Start: bound(from, math.MinInt64), End: bound(to, math.MaxInt64)})
}

// Stale is Store.Stale.
func (w Windows[K, V]) Stale(d time.Duration) Windows[K, V] { return Windows[K, V]{w.store.Stale(d)} }

// After is Store.After.
func (w Windows[K, V]) After(records ...Origin) Windows[K, V] {
	return Windows[K, V]{w.store.After(records...)}
}

func bound(t time.Time, open int64) int64 {
	if t.IsZero() {
		return open
	}
	return t.UnixMilli()
}

// rows asks for page after page.
func (s Store[K, V]) rows(ctx context.Context, r query.Request) iter.Seq2[Record[K, V], error] {
	return s.stretches(ctx, r, storedOrder)
}

func (s Store[K, V]) record(from query.Row) (r Record[K, V], err error) {
	if r.Window = from.Window; from.Time != state.NoTime {
		r.Time = time.UnixMilli(from.Time).UTC()
	}
	if r.Key, err = s.key.Decode(from.Key); err != nil {
		return r, s.failed(fmt.Errorf("cannot decode the key %q: %w", from.Key, err))
	}
	if r.Value, err = s.value.Decode(from.Value); err != nil {
		return r, s.failed(fmt.Errorf("cannot decode the value of key %v: %w", r.Key, err))
	}
	return r, nil
}

func (s Store[K, V]) fails(err error) iter.Seq2[Record[K, V], error] {
	return func(yield func(Record[K, V], error) bool) { yield(Record[K, V]{}, err) }
}
