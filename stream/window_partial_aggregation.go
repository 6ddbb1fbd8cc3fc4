package stream

import (
	"errors"
	"time"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// partialWindows is a grouped stream with sliding or cumulative windows, whose results are assembled from partial
// aggregates when they close.
type partialWindows[K, V any, W windowDefinition[W]] struct {
	h    handle[K, V]
	w    W
	late *lateOutlet[K, V]
	kind string // state store kind
}

// aggregatePartials adds an aggregation over sliding or cumulative windows.
func aggregatePartials[K, V, A any, W windowDefinition[W]](
	p partialWindows[K, V, W], op *graph.Operation, name string, fold operator.Fold[V, A],
	open func(*flow.Env, operator.Spec[K, V, A], W) (flow.Push[K, V], error), opts []state.Option,
) WindowedTable[K, A] {
	n := addWindowStateful[K, A](p.h.top, p.w, op, name, p.kind, p.h.at.node, opts)
	table := windowedTable(p.h, n, p.late, fold, p.w.GraceMs(), func(t *flow.Env, s operator.Spec[K, V, A]) (flow.Push[K, V], error) {
		return open(t, s, p.w)
	})
	return rejectByWindow(table)
}

// valuesOpener creates, for one task, the operator of an aggregation that stores input values.
type valuesOpener[K, V, A, W any] func(*flow.Env, operator.Spec[K, V, A], serde.Serde[V], W) (flow.Push[K, V], error)

// aggregateStoredValues is like aggregatePartials for aggregates without a merge function, which must store input
// values. value supplies their serde, and describe returns the value encoding for the store descriptor.
func aggregateStoredValues[K, V, A any, W windowDefinition[W]](
	p partialWindows[K, V, W], name string, fold operator.Fold[V, A], value func() (serde.Serde[V], error),
	open valuesOpener[K, V, A, W], describe func(serde.Serde[V]) string, opts []state.Option,
) WindowedTable[K, A] {
	t := aggregatePartials(p, graph.OpAggregate, name, fold, func(t *flow.Env, s operator.Spec[K, V, A], w W) (flow.Push[K, V], error) {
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

var errByWindowUnsupported = errors.New("ByWindow and Queried do not support sliding or cumulative windows, which are not stored as " +
	"rows: to store the results in a table, call Final or Updates, then SelectKeyRecord(stream.WindowKey), then Repartition, and " +
	"then ToTable")

// rejectByWindow makes Build fail if the rows of t are accessed, because its store has no row per window.
func rejectByWindow[K, A any](t WindowedTable[K, A]) WindowedTable[K, A] {
	placeholder := windowdef.Tumbling(time.Millisecond) // ByWindow reads the definition before Build can fail
	t.windows.fixed = &placeholder
	n := t.out.node
	check := n.Check
	n.Check = func(n *graph.Node) error {
		if t.out.rowsAccessed {
			return errors.Join(check(n), errByWindowUnsupported)
		}
		return check(n)
	}
	return t
}
