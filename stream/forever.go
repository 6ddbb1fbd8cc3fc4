package stream

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/state"
)

// A Forever is a grouped stream in one window for each key that never closes, with
// results on the way. A result is what the values of the key come to until then.
//
// Table.Updates says what has changed at each commit, or at most so often with
// Every. A Forever says it at points that the records decide, whenever commits are:
// after every so many of them, or when event time reaches a multiple of a period.
type Forever[K, V any] struct {
	h      handle[K, V]
	when   []Trigger
	afresh bool
}

// A Trigger says when a key of a Forever has a result.
type Trigger struct {
	records int
	period  time.Duration
	err     error
}

// EveryRecords lets every nth record of a key lead to a result, with its time.
func EveryRecords(n int) Trigger {
	t := Trigger{records: n}
	if n < 1 {
		t.err = fmt.Errorf("a result every %d records: it must be one at least", n)
	}
	return t
}

// EveryPeriod lets a key have a result when the watermark reaches a multiple of d,
// counted from the epoch, if it has changed since its last one. The result has that
// time. d is whole milliseconds.
func EveryPeriod(d time.Duration) Trigger {
	t := Trigger{period: d}
	if d < time.Millisecond || d%time.Millisecond != 0 {
		t.err = fmt.Errorf("a result every %v: it must be a positive number of whole milliseconds", d)
	}
	return t
}

// Forever puts all records of a key into one window. Each of the triggers leads to
// results. At the end of a bounded run, keys that have changed since their last one
// have a result too, with the time of their latest record: without a trigger, that is
// the only one.
func (g Grouped[K, V]) Forever[_ OnDemand](when ...Trigger) Forever[K, V] {
	return Forever[K, V]{h: g.from, when: when}
}

// Afresh lets each key begin anew after a result, so that each record is in one: with
// EveryRecords(n), in groups of n.
func (f Forever[K, V]) Afresh() Forever[K, V] {
	f.afresh = true
	return f
}

// Count counts the records of every key.
func (f Forever[K, V]) Count[_ OnDemand](name string, opts ...state.Option) Stream[K, int64] {
	return triggered(f, name, countOf[V](), opts)
}

// Reduce combines the values of every key: combine is given what came before and the
// new value.
func (f Forever[K, V]) Reduce[_ OnDemand](name string, combine func(V, V) V, opts ...state.Option) Stream[K, V] {
	s := triggered(f, name, reduceOf(combine), opts)
	given(s.h.top, s.h.at.node, combine)
	return s
}

// Aggregate folds the values of every key into an A that starts as zero(). add may
// change its first argument and return it.
func (f Forever[K, V]) Aggregate[A any](name string, zero func() A, add func(A, V) A, opts ...state.Option) Stream[K, A] {
	s := triggered(f, name, aggregateOf(zero, add, nil), opts)
	given(s.h.top, s.h.at.node, zero, add)
	return s
}

// AggregateMerged is Aggregate for aggregates that can be merged. What has come since
// a key's last result is then kept apart, and merge joins it to what came before when
// the next result is due: a large aggregate is written as often as it has results, and
// not at each commit that finds it changed. merge may change and return either
// argument; the first is the earlier part. With state.TTL,
// the part that does not change would be forgotten: use Aggregate.
func (f Forever[K, V]) AggregateMerged[A any](
	name string, zero func() A, add func(A, V) A, merge func(A, A) A, opts ...state.Option,
) Stream[K, A] {
	s := triggeredMerged(f, name, aggregateOf(zero, add, merge), opts)
	given(s.h.top, s.h.at.node, zero, add, merge)
	return s
}

func triggered[K, V, A any](f Forever[K, V], name string, fold operator.Fold[V, A], opts []state.Option) Stream[K, A] {
	fold.Merge = nil
	return triggeredMerged(f, name, fold, opts)
}

// triggeredMerged keeps what has come since the last result apart if fold can merge.
func triggeredMerged[K, V, A any](f Forever[K, V], name string, fold operator.Fold[V, A], opts []state.Option) Stream[K, A] {
	p := early[K, V, A]{add: fold.Add, merge: fold.Merge, afresh: f.afresh}
	var errs []error
	for _, t := range f.when {
		errs = append(errs, t.err)
		if t.records > 0 && (p.records == 0 || t.records < p.records) {
			p.records = t.records
		}
		if t.period > 0 && (p.period == 0 || t.period < p.period) {
			p.period = t.period
		}
	}
	if p.merge != nil && state.SettingsOf(opts).TTL > 0 {
		errs = append(errs, errMergedTTL)
	}
	top := f.h.top
	s := Stream[K, V]{h: f.h}.Process(name, func(op *Operator) *early[K, V, A] {
		p := p
		p.total, p.course = op.Value[A]("total", opts...), op.Value[course]("course", opts...)
		p.since = p.total
		if p.merge != nil {
			p.since = op.Value[A]("since", opts...)
		}
		p.keys, _ = serdeOf[K](top) // Build reports missing serdes
		p.values, _ = valueSerdeOf[A](top)
		p.tick, p.end = op.Timer("tick", p.ring), op.Timer("end", p.finish)
		return &p
	})
	if err := errors.Join(errs...); err != nil {
		top.graph.Fail(s.h.at.node, err)
	}
	return s
}

var errMergedTTL = errors.New("what a key came to before its last result does not change until the next one, and TTL would forget it " +
	"while records still come: use Aggregate")
