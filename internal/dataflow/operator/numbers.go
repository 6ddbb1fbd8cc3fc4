package operator

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// numbers is a store of a few numbers that an operator has to remember besides
// rows.
type numbers struct {
	flow.Cache // of the store; see there why it is not embedded itself
	neverFires
	node  int
	store *state.KeyValue[int64]
}

func openNumbers(t *flow.Task, node int, d state.Descriptor) (*numbers, error) {
	part, log, _, err := t.Store(node, d)
	if err != nil {
		return nil, err
	}
	store, err := state.OpenKeyValue(part, log, serde.Int64)
	if err != nil {
		return nil, err
	}
	return &numbers{Cache: store, node: node, store: store}, nil
}

// get returns the number of a key, 0 if it has none.
func (s *numbers) get(key []byte) (int64, error) {
	r, err := s.store.Get(key)
	if err != nil || r == nil {
		return 0, err
	}
	return r.Value, nil
}

// set replaces the number of a key by what f makes of it.
func (s *numbers) set(key []byte, f func(int64) int64) error {
	r, _, err := s.store.Upsert(key)
	if err != nil {
		return err
	}
	r.Value = f(r.Value)
	s.store.Touch(r)
	return nil
}

// Node implements flow.Stateful.
func (s *numbers) Node() int { return s.node }

// Flush implements flow.Stateful.
func (s *numbers) Flush(_ *flow.Context, commit, _ int64) error { return s.store.Flush(commit, nil) }

// Each implements flow.Stateful.
func (s *numbers) Each(f func(key any, w window.Span, value any) bool) error {
	return s.store.All(func(key string, r *state.Row[int64]) bool { return f(key, window.Span{}, r.Value) })
}
