package operator

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
)

// An Entry is a row of a table, or, unless it is Present, the lack of one.
type Entry[V any] struct {
	Value   V
	Time    int64 // event time of what went into it last, ms
	Headers []kgo.RecordHeader
	Present bool
}

// notBefore returns the later of ms and the row's time, or ms if there is no row.
func (e *Entry[V]) notBefore(ms int64) int64 {
	if e.Present {
		return max(e.Time, ms)
	}
	return ms
}

// A Change is what became of one row of a table. Operators on tables hand it on
// at once, so that what is made of tables does not depend on when commits are.
// Its time, headers and watermark are the context's. Its values are immutable.
type Change[V any] struct{ Old, New Entry[V] }

// A View looks a row of a table up. key is k as state encodes it. Errors end the
// task.
type View[K, V any] func(c *flow.Context, k K, key []byte) Entry[V]

// A Sight says which rows a view shows of a table whose rows expire.
type Sight bool

const (
	// Live shows the rows that are there for the record at hand.
	Live Sight = false
	// Told shows a row until a change has told that it has expired: what is made of
	// changes must fit together with those that were told before.
	Told Sight = true
)

// entryOf is a row as an entry.
func entryOf[V any](r *state.Row[V]) Entry[V] {
	return Entry[V]{Value: r.Value, Time: r.Time, Headers: r.Headers, Present: true}
}

// Provided is a view that the operator of a node provides in the task. It is
// looked for when it is first used: the operator may be made later than this.
func Provided[K, V any](t *flow.Task, node int, s Sight) View[K, V] {
	var view View[K, V]
	return func(c *flow.Context, k K, key []byte) Entry[V] {
		if view == nil {
			views, ok := t.Provided(node).(func(Sight) View[K, V])
			if !ok {
				c.Fail(fmt.Errorf("operator %s: its table is not part of task %d_%d", t.Names[node], t.Sub, t.Partition))
				return Entry[V]{}
			}
			view = views(s)
		}
		return view(c, k, key)
	}
}

// viewsOf are the views of a key-value store.
func viewsOf[K, V any](e *expiring[V], now func(*flow.Context) int64) func(Sight) View[K, V] {
	return func(s Sight) View[K, V] {
		return func(c *flow.Context, _ K, key []byte) Entry[V] {
			r, err := e.store.Get(key)
			if err != nil {
				c.Fail(err)
			}
			if r == nil || s == Live && e.store.IsExpired(r, now(c)) {
				return Entry[V]{}
			}
			return entryOf(r)
		}
	}
}

// report hands a change on as it has just happened to a row: at the time that
// the row now has.
func report[K, V any](c *flow.Context, changes flow.Push[K, Change[V]], k K, key []byte, ch Change[V]) {
	ms, raw, deleted := c.Time, c.RawKey, c.Deleted
	c.Time, c.RawKey, c.Deleted = ch.New.notBefore(ms), key, false
	changes(c, k, ch)
	c.Time, c.RawKey, c.Deleted = ms, raw, deleted
}

// quietly calls a user function again for what it was called for before: with
// the value that a row had. What fails now has failed then, and was counted.
func quietly[V, U any](c *flow.Context, p *flow.Policy, node int32, f func(V) U, v V) (u U, ok bool) {
	if p.Action == flow.Stop && p.Retry == 0 {
		return call(c, p, node, f, v)
	}
	c.Operator = node
	if c.Task.Watch != nil {
		defer c.Task.Watch.Time(node)()
	}
	defer func() {
		if recover() != nil {
			ok = false
		}
	}()
	return f(v), true
}
