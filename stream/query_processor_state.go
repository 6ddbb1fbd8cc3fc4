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
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// KeptValue is a read-only handle for querying a running app for the per-key value that a custom processor stores with
// [Operator.Value]. Create it with [App.KeptValue].
type KeptValue[K, V any] struct {
	keySerde serde.Serde[K]
	store    Store[string, V]
}

// KeptList is a read-only handle for querying a running app for the per-key list that a custom processor stores with
// [Operator.List]. Create it with [App.KeptList].
type KeptList[K, V any] struct {
	keySerde serde.Serde[K]
	store    Store[string, V]
}

// KeptMap is a read-only handle for querying a running app for the per-key map or time series that a custom processor
// stores. K is the record key type; MK and MV are the key and value types of the map. Create it with [App.KeptMap] or
// [App.KeptSeries].
type KeptMap[K, MK, MV any] struct {
	keySerde serde.Serde[K]
	store    Store[MK, MV]
}

// KeptValue returns a handle for interactive queries on the per-key value that a custom processor declared with
// [Operator.Value]. processor is the name passed to [Stream.Process], name is the name of the state variable, and K is
// the record key type. Queries fail if there is no such variable or its types differ.
func (a *App) KeptValue[K, V any](processor, name string) KeptValue[K, V] {
	s, keySerde := processorStore[K, string, V](a, processor, name)
	s.key = serde.String // placeholder: a Value has no entry key
	return KeptValue[K, V]{keySerde, s.validated(a, keySerde, func() store.Declared { return store.NewValue(name, s.value, 0) })}
}

// KeptList returns a handle for interactive queries on the per-key list that a custom processor declared with
// [Operator.List]. processor is the name passed to [Stream.Process], name is the name of the state variable, and K is
// the record key type. Queries fail if there is no such variable or its types differ.
func (a *App) KeptList[K, V any](processor, name string) KeptList[K, V] {
	s, keySerde := processorStore[K, string, V](a, processor, name)
	s.key = serde.String // placeholder: list positions are not returned
	return KeptList[K, V]{keySerde, s.validated(a, keySerde, func() store.Declared { return store.NewList(name, s.value, 0) })}
}

// KeptMap returns a handle for interactive queries on the per-key map, from MK to MV, that a custom processor declared
// with [Operator.Map]. processor is the name passed to [Stream.Process], name is the name of the state variable, and K
// is the record key type. Queries fail if there is no such variable or its types differ.
func (a *App) KeptMap[K, MK, MV any](processor, name string) KeptMap[K, MK, MV] {
	s, keySerde := processorStore[K, MK, MV](a, processor, name)
	return KeptMap[K, MK, MV]{keySerde, s.validated(a, keySerde, func() store.Declared { return store.NewMap(name, s.key, s.value, 0) })}
}

// KeptSeries returns a handle for interactive queries on the per-key time series that a custom processor declared with
// [Operator.Series], presented as a map keyed by time. processor is the name passed to [Stream.Process], name is the
// name of the state variable, and K is the record key type. Queries fail if there is no such variable or its types
// differ.
func (a *App) KeptSeries[K, V any](processor, name string) KeptMap[K, time.Time, V] {
	s, keySerde := processorStore[K, time.Time, V](a, processor, name)
	s.key = serde.Time
	return KeptMap[K, time.Time, V]{keySerde, s.validated(a, keySerde, func() store.Declared { return store.NewSeries(name, s.value, 0) })}
}

// processorStore returns a Store over the entries of a state variable, and the serde of the processor's keys.
func processorStore[K, MK, MV any](a *App, processor, name string) (Store[MK, MV], serde.Serde[K]) {
	keySerde, err := serdeOf[K](a.top)
	key, kerr := serdeOf[MK](a.top)
	value, verr := valueSerdeOf[MV](a.top)
	for _, n := range a.plan.Nodes {
		if n.Store != nil && n.HasName(processor) {
			processor = n.Name // the name before a rename, which all versions know
		}
	}
	q := queryClient{router: a.router, store: processor, variable: name, err: errors.Join(err, kerr, verr)}
	return Store[MK, MV]{queryClient: q, key: key, value: value}, keySerde
}

// validated returns s with its error set if the processor has no state variable that matches the result of declare.
func (s Store[K, V]) validated(a *App, keySerde any, declare func() store.Declared) Store[K, V] {
	if s.err == nil { // otherwise a serde may be nil
		s.err = a.checkStateVariable(s.store, keySerde, declare())
	}
	return s
}

// checkStateVariable returns an error unless the processor declares d and encodes its keys with keySerde. keySerde is
// nil for task-scoped state.
func (a *App) checkStateVariable(processor string, keySerde any, d store.Declared) error {
	i := slices.IndexFunc(a.plan.Nodes, func(n *graph.Node) bool {
		return n.HasName(processor) && n.Store != nil && n.Store.Kind == store.Processing
	})
	if i < 0 {
		return fmt.Errorf("app %s has no stateful processor %s", a.name, processor)
	}
	n := a.plan.Nodes[i]
	name, want := store.Name(d)
	got, ok := n.Store.Pieces[name]
	switch {
	case !ok:
		return fmt.Errorf("processor %s (%s) has no state variable %s", n.Name, n.Where, name)
	case got.Kind != want.Kind || got.Encoding != want.Encoding:
		return fmt.Errorf("processor %s (%s) declares %s as a %s of %s, but the query expects a %s of %s",
			n.Name, n.Where, name, got.Kind, got.Encoding, want.Kind, want.Encoding)
	case keySerde != nil && serde.Describe(keySerde) != n.Store.Key:
		return fmt.Errorf("processor %s (%s) has keys encoded as %s, but the query uses %s",
			n.Name, n.Where, n.Store.Key, serde.Describe(keySerde))
	}
	return nil
}

// entriesOf iterates over the entries of a state variable for one processor key.
func entriesOf[K, MK, MV any](
	ctx context.Context, s Store[MK, MV], keySerde serde.Serde[K], key K, keys scanRange,
) iter.Seq2[Record[MK, MV], error] {
	if s.err != nil {
		return s.errorSeq(s.invalid())
	}
	k, err := keySerde.Append([]byte{}, key)
	if err != nil {
		return s.errorSeq(s.wrapError(fmt.Errorf("cannot encode the key: %w", err)))
	}
	return s.scan(ctx, query.Request{Kind: query.Entries, Key: k}, keys)
}

// Get returns the value that the processor has stored for the given record key. ok is false if there is none.
func (v KeptValue[K, V]) Get(ctx context.Context, key K) (value V, ok bool, err error) {
	return first(entriesOf(ctx, v.store, v.keySerde, key, storedOrder))
}

func first[K, V any](rows iter.Seq2[Record[K, V], error]) (value V, ok bool, err error) {
	for r, err := range rows {
		return r.Value, err == nil, err
	}
	return value, false, nil
}

// All iterates in order over the elements of the list that the processor stores for key. See [Store.Range] for paging
// and errors.
func (l KeptList[K, V]) All(ctx context.Context, key K) iter.Seq2[V, error] {
	return func(yield func(V, error) bool) {
		for r, err := range entriesOf(ctx, l.store, l.keySerde, key, storedOrder) {
			if !yield(r.Value, err) {
				return
			}
		}
	}
}

// Get reads one entry of the processor's per-key map state: key is the record key that selects the map, and entry is
// the key within that map. ok is false if there is no such entry.
func (m KeptMap[K, MK, MV]) Get(ctx context.Context, key K, entry MK) (value MV, ok bool, err error) {
	return first(entriesOf(ctx, m.store, m.keySerde, key, m.store.singleKey(entry)))
}

// Range iterates in order over the entries in [from, to) of the map that belongs to key. See [Store.Range] for
// ordering, paging and errors.
func (m KeptMap[K, MK, MV]) Range(ctx context.Context, key K, from, to MK) iter.Seq2[Record[MK, MV], error] {
	return entriesOf(ctx, m.store, m.keySerde, key, m.store.between(from, to))
}

// All iterates over all entries of the map that the processor stores for the given record key. See [Store.Range] for
// ordering, paging and errors.
func (m KeptMap[K, MK, MV]) All(ctx context.Context, key K) iter.Seq2[Record[MK, MV], error] {
	return entriesOf(ctx, m.store, m.keySerde, key, m.store.unbounded())
}

// Stale returns a copy of the query handle that may also read from a standby replica that lags by at most d. Such
// queries stay available during rebalances and failover.
func (v KeptValue[K, V]) Stale(d time.Duration) KeptValue[K, V] { v.store.stale = d; return v }

// Stale returns a copy of the query handle that may also read from a standby replica that lags by at most d. Such
// queries stay available during rebalances and failover.
func (l KeptList[K, V]) Stale(d time.Duration) KeptList[K, V] { l.store.stale = d; return l }

// Stale returns a copy of the query handle that may also read from a standby replica that lags by at most d. Such
// queries stay available during rebalances and failover.
func (m KeptMap[K, MK, MV]) Stale(d time.Duration) KeptMap[K, MK, MV] { m.store.stale = d; return m }

// After returns a copy of the query handle whose queries wait until the app has processed the given input records, each
// identified by topic, partition and offset. Use it to read your own writes.
func (v KeptValue[K, V]) After(records ...Origin) KeptValue[K, V] {
	v.store = v.store.After(records...)
	return v
}

// After returns a copy of the query handle whose queries wait until the app has processed the given input records, each
// identified by topic, partition and offset. Use it to read your own writes.
func (l KeptList[K, V]) After(records ...Origin) KeptList[K, V] {
	l.store = l.store.After(records...)
	return l
}

// After returns a copy of the query handle whose queries wait until the app has processed the given input records, each
// identified by topic, partition and offset. Use it to read your own writes.
func (m KeptMap[K, MK, MV]) After(records ...Origin) KeptMap[K, MK, MV] {
	m.store = m.store.After(records...)
	return m
}
