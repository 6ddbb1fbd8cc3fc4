package aggregate

import (
	"cmp"
	"time"
)

// Pick is the value selected by [First], [Last], [Min] or [Max], with its event time.
type Pick[T any] struct {
	Value T
	Time  time.Time // event time of the selected record; zero if none was selected
}

// Found reports whether a value has been selected.
func (p Pick[T]) Found() bool { return !p.Time.IsZero() }

// Get returns the selected value, or the zero value if there is none.
func (p Pick[T]) Get() T { return p.Value }

// First returns an aggregate that keeps the result of f for the record with the earliest event time. On a tie, the
// first to arrive wins.
func First[V, T any](f func(V) T) Aggregate[V, Pick[T]] {
	return named("first", pickBy(f, nil, func(old, p Pick[T]) bool { return p.Time.Before(old.Time) }))
}

// Last returns an aggregate that keeps the result of f for the record with the latest event time. On a tie, the last to
// arrive wins.
func Last[V, T any](f func(V) T) Aggregate[V, Pick[T]] {
	return named("last", pickBy(f, nil, func(old, p Pick[T]) bool { return !p.Time.Before(old.Time) }))
}

// Min returns an aggregate that keeps the smallest result of f. On a tie, the earliest event time wins. NaN is ignored,
// so Found is false if all results are NaN.
func Min[V any, N cmp.Ordered](f func(V) N) Aggregate[V, Pick[N]] {
	return named("min", exact(pickBy(f, isNaN[N], func(old, p Pick[N]) bool {
		return p.Value < old.Value || p.Value == old.Value && p.Time.Before(old.Time)
	})))
}

// Max returns an aggregate that keeps the largest result of f. On a tie, the earliest event time wins. NaN is ignored.
func Max[V any, N cmp.Ordered](f func(V) N) Aggregate[V, Pick[N]] {
	return named("max", exact(pickBy(f, isNaN[N], func(old, p Pick[N]) bool {
		return p.Value > old.Value || p.Value == old.Value && p.Time.Before(old.Time)
	})))
}

func isNaN[N cmp.Ordered](n N) bool { return n != n }

// pickBy returns an aggregate that keeps one result of f. The optional ignores excludes results, and better reports
// whether the candidate p replaces old.
func pickBy[V, T any](f func(V) T, ignores func(T) bool, better func(old, p Pick[T]) bool) Aggregate[V, Pick[T]] {
	if f == nil {
		return invalid[V, Pick[T]](errNil)
	}
	put := func(old *Pick[T], p Pick[T]) {
		if p.Found() && (!old.Found() || better(*old, p)) {
			*old = p
		}
	}
	return New(Definition[V, Pick[T], Pick[T]]{
		Take: func(_ *Pick[T], v V, ms int64) Pick[T] {
			t := f(v)
			if ignores != nil && ignores(t) {
				return Pick[T]{}
			}
			return Pick[T]{t, time.UnixMilli(ms).UTC()}
		},
		Put: put, Merge: put,
	})
}
