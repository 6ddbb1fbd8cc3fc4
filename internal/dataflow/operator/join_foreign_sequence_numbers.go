package operator

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// sequenceStore is a small auxiliary store for the sequence numbers of a foreign-key join.
type sequenceStore struct {
	flow.Cache // the store, embedded as an interface to reduce compile time
	neverFires
	node  int
	store *store.KeyValue[int64]
}

func openSequenceStore(t *flow.Env, node int, d store.Descriptor) (*sequenceStore, error) {
	part, log, _, err := t.Store(node, d)
	if err != nil {
		return nil, err
	}
	store, err := store.OpenKeyValue(part, log, serde.Int64)
	if err != nil {
		return nil, err
	}
	return &sequenceStore{Cache: store, node: node, store: store}, nil
}

// get returns the number of a key, 0 if it has none.
func (s *sequenceStore) get(key []byte) (int64, error) {
	r, err := s.store.Get(key)
	if err != nil || r == nil {
		return 0, err
	}
	return r.Value, nil
}

// set replaces a key's number n with f(n).
func (s *sequenceStore) set(key []byte, f func(int64) int64) error {
	r, _, err := s.store.Upsert(key)
	if err != nil {
		return err
	}
	r.Value = f(r.Value)
	s.store.Touch(r)
	return nil
}

// Node implements flow.Stateful.
func (s *sequenceStore) Node() int { return s.node }

// Flush implements flow.Stateful.
func (s *sequenceStore) Flush(_ *flow.Context, commit, _ int64) error {
	return s.store.Flush(commit, nil)
}

// Each implements flow.Stateful.
func (s *sequenceStore) Each(f func(key any, w window.Span, value any) bool) error {
	return s.store.All(func(key string, r *store.Row[int64]) bool { return f(key, window.Span{}, r.Value) })
}
