package operator

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
)

// An Entry is a table row. Present is false if the row does not exist.
type Entry[V any] struct {
	Value   V
	Time    int64 // event time of the latest update, in ms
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

// A Change holds the old and new state of a table row. Table operators forward changes immediately, so derived tables
// do not depend on commit timing. The Context supplies its time, headers and watermark. Its values are immutable.
type Change[V any] struct{ Old, New Entry[V] }

// A View looks up a table row. key is the store encoding of k. Errors fail the task.
type View[K, V any] func(c *flow.Context, k K, key []byte) Entry[V]

// A Visibility specifies when a view stops returning rows whose TTL has elapsed.
type Visibility bool

const (
	// Live hides rows that have expired for the current record.
	Live Visibility = false
	// UntilDeleted returns a row until its expiry has been emitted as a Change, which keeps lookups consistent with
	// earlier changes.
	UntilDeleted Visibility = true
)

func entryOf[V any](r *store.Row[V]) Entry[V] {
	return Entry[V]{Value: r.Value, Time: r.Time, Headers: r.Headers, Present: true}
}

// Provided returns the view that node registers with the task. It is resolved on first use, because node's operator may
// not be built yet.
//
//go:noinline
func Provided[K, V any](t *flow.Env, node int, s Visibility) View[K, V] {
	var view View[K, V]
	return func(c *flow.Context, k K, key []byte) Entry[V] {
		if view == nil {
			views, ok := t.Provided(node).(func(Visibility) View[K, V])
			if !ok {
				c.Fail(fmt.Errorf("internal error: the table of operator %s is not available in task %d_%d; "+
					"report this as a bug in Weir", t.Names[node], t.Sub, t.Partition))
				return Entry[V]{}
			}
			view = views(s)
		}
		return view(c, k, key)
	}
}

// viewsOf returns a constructor for views of a key-value store.
//
//go:noinline
func viewsOf[K, V any](e *expiring[V], now func(*flow.Context) int64) func(Visibility) View[K, V] {
	return func(s Visibility) View[K, V] {
		return func(c *flow.Context, _ K, key []byte) Entry[V] {
			r, err := e.store.Get(key)
			if err != nil {
				c.Fail(err)
			}
			if r == nil || s == Live && e.store.IsExpired(r, now(c)) {
				return Entry[V]{}
			}
			row := entryOf(r)
			if flow.HasMarks(row.Headers) {
				if flow.HasFailureMarks(row.Headers) {
					c.NoteMarks(key)
				}
				row.Headers = flow.WithoutMarks(row.Headers)
			}
			return row
		}
	}
}

// emitChange forwards a row change, timestamped with the later of the record's and the new row's event time.
func emitChange[K, V any](c *flow.Context, changes flow.Push[K, Change[V]], k K, key []byte, ch Change[V]) {
	ms, raw, deleted := c.Time, c.RawKey, c.Deleted
	c.Time, c.RawKey, c.Deleted = ch.New.notBefore(ms), key, false
	old := ch.Old.Headers
	if flow.HasMarks(old) {
		ch.Old.Headers, ch.New.Headers = flow.WithoutMarks(old), flow.WithoutMarks(ch.New.Headers)
	}
	if flow.HasFailureMarks(old) {
		c.BeginMarkedChange(key, old)
		changes(c, k, ch)
		c.EndMarkedChange(key)
	} else {
		changes(c, k, ch)
	}
	c.Time, c.RawKey, c.Deleted = ms, raw, deleted
}

// reevaluate calls a user function on a row value that it has already processed. A repeated failure is not counted or
// dead-lettered again.
func reevaluate[V, U any](c *flow.Context, p *flow.Policy, node int32, f func(V) U, v V) (u U, ok bool) {
	if p.Action == flow.Stop && p.Retry == 0 {
		return call(c, p, node, f, v)
	}
	c.Operator = node
	if c.Env.Watch != nil {
		defer c.Env.Watch.Time(node)()
	}
	defer func() {
		if recover() != nil {
			ok = false
		}
	}()
	return f(v), true
}
