package stream

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// A KeptValue answers questions about a Value that a processor keeps for each key: see App.KeptValue.
type KeptValue[K, V any] struct {
	of  serde.Serde[K]
	all Store[string, V]
}

// A KeptList answers questions about a List that a processor keeps for each key: see App.KeptList.
type KeptList[K, V any] struct {
	of  serde.Serde[K]
	all Store[string, V]
}

// A KeptMap answers questions about a Map or Series that a processor keeps for each key: see App.KeptMap.
type KeptMap[K, MK, MV any] struct {
	of  serde.Serde[K]
	all Store[MK, MV]
}

// KeptValue returns what answers questions about the Value that a processor has declared as name. K is the type of the
// processor's keys. Questions fail if it has no such Value, or one of another type.
func (a *App) KeptValue[K, V any](processor, name string) KeptValue[K, V] {
	s, of := keptBy[K, string, V](a, processor, name)
	s.key = serde.String // of which there is none
	return KeptValue[K, V]{of, s.checked(a, of, func() state.Declared { return state.NewValue(name, s.value) })}
}

// KeptList is KeptValue for a List.
func (a *App) KeptList[K, V any](processor, name string) KeptList[K, V] {
	s, of := keptBy[K, string, V](a, processor, name)
	s.key = serde.String // a number, which nobody is shown
	return KeptList[K, V]{of, s.checked(a, of, func() state.Declared { return state.NewList(name, s.value) })}
}

// KeptMap is KeptValue for a Map, with keys and values of types MK and MV.
func (a *App) KeptMap[K, MK, MV any](processor, name string) KeptMap[K, MK, MV] {
	s, of := keptBy[K, MK, MV](a, processor, name)
	return KeptMap[K, MK, MV]{of, s.checked(a, of, func() state.Declared { return state.NewMap(name, s.key, s.value) })}
}

// KeptSeries is KeptValue for a Series. Its entries are those of a map by time.
func (a *App) KeptSeries[K, V any](processor, name string) KeptMap[K, time.Time, V] {
	s, of := keptBy[K, time.Time, V](a, processor, name)
	s.key = serde.Time
	return KeptMap[K, time.Time, V]{of, s.checked(a, of, func() state.Declared { return state.NewSeries(name, s.value, 0) })}
}

// keptBy returns what asks for the entries of a piece of a processor's state, and the serde of the processor's keys.
func keptBy[K, MK, MV any](a *App, processor, name string) (Store[MK, MV], serde.Serde[K]) {
	of, err := serdeOf[K](a.top)
	key, kerr := serdeOf[MK](a.top)
	value, verr := valueSerdeOf[MV](a.top)
	q := question{router: a.router, store: processor, piece: name, wrong: errors.Join(err, kerr, verr)}
	return Store[MK, MV]{q, key, value}, of
}

// checked notes what is wrong with asking for a piece of state, which is declared as the processor must have it.
func (s Store[K, V]) checked(a *App, of any, declare func() state.Declared) Store[K, V] {
	if s.wrong == nil { // else a serde may be lacking
		s.wrong = a.keeps(s.store, of, declare())
	}
	return s
}

// keeps returns an error unless a processor with keys of that serde keeps such a piece of state; of nil is for one that all keys
// of a task share.
func (a *App) keeps(processor string, of any, d state.Declared) error {
	i := slices.IndexFunc(a.plan.Nodes, func(n *graph.Node) bool {
		return n.Name == processor && n.Store != nil && n.Store.Kind == state.Processing
	})
	if i < 0 {
		return fmt.Errorf("app %s has no processor %s that keeps state", a.name, processor)
	}
	n := a.plan.Nodes[i]
	name, want := state.Name(d)
	is, ok := n.Store.Pieces[name]
	switch {
	case !ok:
		return fmt.Errorf("processor %s (%s) keeps no %s", n.Name, n.Where, name)
	case is.Kind != want.Kind || is.Encoding != want.Encoding:
		return fmt.Errorf("processor %s (%s) keeps %s as a %s of %s, and not as a %s of %s",
			n.Name, n.Where, name, is.Kind, is.Encoding, want.Kind, want.Encoding)
	case of != nil && serde.Describe(of) != n.Store.Key:
		return fmt.Errorf("processor %s (%s) has keys encoded as %s, and not as %s", n.Name, n.Where, n.Store.Key, serde.Describe(of))
	}
	return nil
}

// entriesOf asks for entries that belong to a key of the processor.
func entriesOf[K, MK, MV any](
	ctx context.Context, s Store[MK, MV], of serde.Serde[K], key K, part stretch,
) iter.Seq2[Record[MK, MV], error] {
	if s.wrong != nil {
		return s.fails(s.invalid())
	}
	k, err := of.Append([]byte{}, key)
	if err != nil {
		return s.fails(s.failed(fmt.Errorf("cannot encode the key: %w", err)))
	}
	return s.stretches(ctx, query.Request{Kind: query.Entries, Key: k}, part)
}

// Get returns the value of a key, and whether it has one.
func (v KeptValue[K, V]) Get(ctx context.Context, key K) (value V, ok bool, err error) {
	return first(entriesOf(ctx, v.all, v.of, key, storedOrder))
}

func first[K, V any](rows iter.Seq2[Record[K, V], error]) (value V, ok bool, err error) {
	for r, err := range rows {
		return r.Value, err == nil, err
	}
	return value, false, nil
}

// All yields the elements that a key has, in their order. See Store.Range for what else holds.
func (l KeptList[K, V]) All(ctx context.Context, key K) iter.Seq2[V, error] {
	return func(yield func(V, error) bool) {
		for r, err := range entriesOf(ctx, l.all, l.of, key, storedOrder) {
			if !yield(r.Value, err) {
				return
			}
		}
	}
}

// Get returns the value that an entry has in the map of a key, and whether there is one.
func (m KeptMap[K, MK, MV]) Get(ctx context.Context, key K, entry MK) (value MV, ok bool, err error) {
	return first(entriesOf(ctx, m.all, m.of, key, m.all.only(entry)))
}

// Range yields entries of a key's map whose own keys are in [from, to), in key order. See Store.Range for what else holds.
func (m KeptMap[K, MK, MV]) Range(ctx context.Context, key K, from, to MK) iter.Seq2[Record[MK, MV], error] {
	return entriesOf(ctx, m.all, m.of, key, m.all.between(from, to))
}

// All is Range over the whole map.
func (m KeptMap[K, MK, MV]) All(ctx context.Context, key K) iter.Seq2[Record[MK, MV], error] {
	return entriesOf(ctx, m.all, m.of, key, m.all.unbounded())
}

// Stale is Store.Stale.
func (v KeptValue[K, V]) Stale(d time.Duration) KeptValue[K, V] { v.all.stale = d; return v }

// Stale is Store.Stale.
func (l KeptList[K, V]) Stale(d time.Duration) KeptList[K, V] { l.all.stale = d; return l }

// Stale is Store.Stale.
func (m KeptMap[K, MK, MV]) Stale(d time.Duration) KeptMap[K, MK, MV] { m.all.stale = d; return m }

// After is Store.After.
func (v KeptValue[K, V]) After(records ...Origin) KeptValue[K, V] {
	v.all = v.all.After(records...)
	return v
}

// After is Store.After.
func (l KeptList[K, V]) After(records ...Origin) KeptList[K, V] {
	l.all = l.all.After(records...)
	return l
}

// After is Store.After.
func (m KeptMap[K, MK, MV]) After(records ...Origin) KeptMap[K, MK, MV] {
	m.all = m.all.After(records...)
	return m
}
