package operator

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
)

// expiring is a key-value store whose rows may have a time to live. A row has
// expired for a record when the watermark that the record carries says so, and
// is deleted when the task's does, which is never ahead of that.
type expiring[A any] struct {
	flow.Cache // of the store; see there why it is not embedded itself
	neverCloses
	store   *state.KeyValue[A]
	node    int32
	nearest int64 // the earliest deadline that the task knows of
	ended   bool  // a bounded run has: its end is no time at which anything expires

	// expired is told of rows that have been deleted, and what they were; nil if
	// nobody is.
	expired func(c *flow.Context, r *state.Row[A], old Entry[A]) error
}

func newExpiring[A any](s *state.KeyValue[A], node int32) expiring[A] {
	return expiring[A]{Cache: s, store: s, node: node, nearest: s.NextDue(state.Expiry)}
}

// touch marks a row as changed.
func (e *expiring[A]) touch(c *flow.Context, r *state.Row[A]) {
	e.store.Touch(r)
	if d := e.store.NextDue(state.Expiry); d < e.nearest {
		e.nearest = d
		c.Task.Lower(int(e.node), d)
	}
}

// Deadline implements flow.Stateful.
func (e *expiring[A]) Deadline() int64 {
	if e.ended {
		return math.MaxInt64
	}
	return e.store.NextDue(state.Expiry)
}

// Fire implements flow.Stateful: it deletes rows that have expired.
func (e *expiring[A]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	if e.ended = watermark == math.MaxInt64; e.ended {
		return false, nil
	}
	for ; ; limit-- {
		r, at, err := e.store.Due(state.Expiry, watermark)
		if r == nil || err != nil || limit <= 0 {
			e.nearest = e.store.NextDue(state.Expiry)
			return r != nil, err
		}
		old := entryOf(r)
		r.Time, r.Headers = at, nil // of the tombstone
		e.store.Remove(r)
		if e.expired != nil {
			if err := e.expired(c, r, old); err != nil {
				return false, err
			}
		}
	}
}
