package operator

import (
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// kept is a table that keeps more of a row, a G, than the A that it shows: of a
// group, say, how many rows are in it.
type kept[K, G, A any] struct {
	table[K, G]
	row func(Entry[G]) Entry[A] // what is shown of what is kept, which may be nothing
}

// open opens the store, and lets others hear of what is shown and look into it. s
// is the spec of what is shown, and value encodes what is kept; shown is the part
// of that encoding by which rows are compared, nil if nothing is shown.
func (op *kept[K, G, A]) open[V any](
	t *flow.Task, s Spec[K, V, A], value serde.Serde[G], row func(Entry[G]) Entry[A], shown func([]byte) []byte,
) error {
	in := Spec[K, G, G]{Node: s.Node, Policy: s.Policy, Descriptor: s.Descriptor, Key: s.Key, Value: value, Hold: s.Hold}
	if s.Updates != nil {
		in.Updates = func(c *flow.Context, k K, g G) { s.Updates(c, k, row(Entry[G]{Value: g, Present: true}).Value) }
	}
	if s.Changes != nil {
		in.Changes = func(c *flow.Context, k K, ch Change[G]) {
			if out := (Change[A]{row(ch.Old), row(ch.New)}); out.Old.Present || out.New.Present {
				s.Changes(c, k, out)
			}
		}
	}
	store, err := openKeyValue(t, in)
	if err != nil {
		return err
	}
	op.table = table[K, G]{aggregate[K, G, G]{base[K, G, G]{Spec: in}, newExpiring(store, s.Node)}}
	op.row = row
	op.provide(t)
	if s.Updates != nil {
		op.store.TellChangesOf(shown)
	}
	views := viewsOf[K](&op.expiring, op.now)
	t.Provide(op.Node(), func(s Sight) View[K, A] {
		rows := views(s)
		return func(c *flow.Context, k K, key []byte) Entry[A] { return row(rows(c, k, key)) }
	})
	return nil
}

// Each implements flow.Stateful: it shows what is shown.
func (op *kept[K, G, A]) Each(f func(key any, w window.Span, value any) bool) error {
	return op.table.Each(func(key any, w window.Span, value any) bool {
		g, _ := value.(G)
		row := op.row(Entry[G]{Value: g, Present: true})
		return !row.Present || f(key, w, row.Value)
	})
}
