package stream

import (
	"errors"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// parts is a grouped stream cut into windows W, whose results are put together from parts of
// them when they close.
type parts[K, V any, W windows[W]] struct {
	h    handle[K, V]
	w    W
	late *lateOutlet[K, V]
	kind string // of its store
}

// inParts adds an aggregation over such windows.
func inParts[K, V, A any, W windows[W]](
	p parts[K, V, W], op, name string, fold operator.Fold[V, A],
	open func(*flow.Task, operator.Spec[K, V, A], W) (flow.Push[K, V], error), opts []state.Option,
) WindowedTable[K, A] {
	n := statefulIn[K, A](p.h.top, p.w, op, name, p.kind, p.h.at.node, opts)
	table := windowedTable(p.h, n, p.late, fold, p.w.GraceMs(), func(t *flow.Task, s operator.Spec[K, V, A]) (flow.Push[K, V], error) {
		return open(t, s, p.w)
	})
	return withoutRows(table)
}

// valuesOpener makes the operator of an aggregation that keeps values, for one task.
type valuesOpener[K, V, A, W any] func(*flow.Task, operator.Spec[K, V, A], serde.Serde[V], W) (flow.Push[K, V], error)

// inPartsOfValues is inParts for an aggregate that cannot be merged: values are kept, as value
// encodes them. describe is what the store's descriptor says of that.
func inPartsOfValues[K, V, A any, W windows[W]](
	p parts[K, V, W], name string, fold operator.Fold[V, A], value func() (serde.Serde[V], error),
	open valuesOpener[K, V, A, W], describe func(serde.Serde[V]) string, opts []state.Option,
) WindowedTable[K, A] {
	t := inParts(p, "aggregate", name, fold, func(t *flow.Task, s operator.Spec[K, V, A], w W) (flow.Push[K, V], error) {
		value, err := value()
		if err != nil {
			return nil, err
		}
		return open(t, s, value, w)
	}, opts)
	n := t.out.node
	check := n.Check
	n.Check = func(n *graph.Node) error {
		value, err := value()
		if err = errors.Join(check(n), err); err == nil {
			n.Store.Value = describe(value)
		}
		return err
	}
	return t
}

var errNoRows = errors.New("its windows are put together from parts when they close, and are no rows that a table could have (ByWindow): " +
	"keep results in a table of their own, as by Final or Updates, SelectKeyRecord(stream.WindowKey), Repartition and ToTable")

// withoutRows is a windowed table whose store has no rows of windows.
func withoutRows[K, A any](t WindowedTable[K, A]) WindowedTable[K, A] {
	none := window.Tumbling(time.Millisecond) // for those who ask for its windows before Build has failed
	t.cut.fixed = &none
	n := t.out.node
	check := n.Check
	n.Check = func(n *graph.Node) error {
		if t.out.looked {
			return errors.Join(check(n), errNoRows)
		}
		return check(n)
	}
	return t
}
