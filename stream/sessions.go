package stream

import (
	"errors"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A Sessions is a grouped stream cut into sessions.
type Sessions[K, V any] struct {
	h    handle[K, V]
	w    window.Session
	late *lateOutlet[K, V]
}

var errNothingLate = errors.New("the windows have no aggregation yet: add Count, Reduce or Aggregate to say what a record is late for")

// Count counts the records of every session.
func (s Sessions[K, V]) Count[_ OnDemand](name string, opts ...state.Option) WindowedTable[K, int64] {
	return inSessions(s, "count", name, countOf[V](), opts)
}

// Reduce combines the values of every session. When a record bridges sessions,
// they are combined in the order of time first, and the record's value last.
func (s Sessions[K, V]) Reduce[_ OnDemand](name string, f func(V, V) V, opts ...state.Option) WindowedTable[K, V] {
	t := inSessions(s, "reduce", name, reduceOf(f), opts)
	given(s.h.top, t.out.node, f)
	return t
}

// Aggregate folds the values of every session into an A that starts as zero();
// merge joins two sessions that a record has bridged, the earlier one first.
// add and merge may change their arguments.
func (s Sessions[K, V]) Aggregate[A any](
	name string, zero func() A, add func(A, V) A, merge func(A, A) A, opts ...state.Option,
) WindowedTable[K, A] {
	t := inSessions(s, "aggregate", name, aggregateOf(zero, add, merge), opts)
	given(s.h.top, t.out.node, zero, add, merge)
	return t
}

// Late is the stream of records that arrived after their session closed, under
// the grouping's key.
func (s Sessions[K, V]) Late[_ OnDemand]() Stream[K, V] { return lateStream(s.h, s.late) }

func inSessions[K, V, A any](s Sessions[K, V], op, name string, fold operator.Fold[V, A], opts []state.Option) WindowedTable[K, A] {
	n := statefulIn[K, A](s.h.top, s.w, op, name, "session", s.h.at.node, opts)
	n.Layout = state.RowsBySession(s.w)
	hold := s.w.GapMs() + s.w.GraceMs()
	table := windowedTable(s.h, n, s.late, fold, hold, func(t *flow.Task, sp operator.Spec[K, V, A]) (flow.Push[K, V], error) {
		return operator.Session(t, sp, s.w)
	})
	table.cut.session = &s.w
	return table
}
