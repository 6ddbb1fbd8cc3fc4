package operator

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
)

// expiring wraps a key-value store with an optional TTL. A record sees a row as expired according to its carried
// watermark. The row is deleted according to the task's watermark, which is never ahead of that.
type expiring[A any] struct {
	flow.Cache // the store, embedded as an interface to reduce compile time
	neverCloses
	store            *store.KeyValue[A]
	node             int32
	reportedDeadline int64 // earliest deadline reported to the task
	ended            bool  // a bounded run has ended; its infinite watermark must not expire rows
	emitsDeletes     bool  // another operator consumes the table's updates or changes

	// expired, if not nil, is called with each row deleted by expiry and its last contents.
	expired func(c *flow.Context, r *store.Row[A], old Entry[A]) error
}

func newExpiring[A any](s *store.KeyValue[A], node int32) expiring[A] {
	return expiring[A]{Cache: s, store: s, node: node, reportedDeadline: s.NextDue(store.Expiry)}
}

// touch marks a row as changed.
func (e *expiring[A]) touch[_ onDemand](c *flow.Context, r *store.Row[A]) {
	e.store.Touch(r)
	if d := e.store.NextDue(store.Expiry); d < e.reportedDeadline {
		e.reportedDeadline = d
		c.Env.LowerDeadline(int(e.node), d)
	}
}

// beforeExpiry emits the updates that would be lost when the expired row r is deleted or replaced.
func (e *expiring[A]) beforeExpiry[_ onDemand](c *flow.Context, r *store.Row[A], expiresAt int64) error {
	if !e.emitsDeletes {
		return nil
	}
	return c.Env.BeforeExpiry(c, int(e.node), r.Key(), expiresAt)
}

// Deadline implements flow.Stateful.
func (e *expiring[A]) Deadline() int64 {
	if e.ended {
		return math.MaxInt64
	}
	return e.store.NextDue(store.Expiry)
}

// NextResult implements flow.Stateful.
func (e *expiring[A]) NextResult() int64 {
	if !e.emitsDeletes {
		return math.MaxInt64
	}
	return e.Deadline()
}

// Fire implements flow.Stateful: it deletes rows that have expired.
func (e *expiring[A]) Fire(c *flow.Context, watermark int64, limit int) (bool, error) {
	if e.ended = watermark == math.MaxInt64; e.ended {
		return false, nil
	}
	for ; ; limit-- {
		r, at, err := e.store.Due(store.Expiry, watermark)
		if r == nil || err != nil || limit <= 0 {
			e.reportedDeadline = e.store.NextDue(store.Expiry)
			return r != nil, err
		}
		if err := e.beforeExpiry(c, r, at); err != nil {
			return false, err
		}
		old := entryOf(r)
		if err := e.store.Expire(r); err != nil {
			return false, err
		}
		r.Time, r.Headers = at, nil // for the tombstone
		if e.expired != nil {
			if err := e.expired(c, r, old); err != nil {
				return false, err
			}
		}
	}
}
