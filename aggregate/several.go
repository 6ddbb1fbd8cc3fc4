package aggregate

import (
	"cmp"
	"fmt"
	"slices"
)

// A List is the first of the values that went into an aggregate, as many as it may
// hold.
type List[T any] struct {
	Values  []T
	Dropped int64 // how many came after them
}

// Collect keeps what f makes of the first n values, in the order in which they came,
// and counts those that follow.
func Collect[V, T any](n int, f func(V) T) Aggregate[V, List[T]] {
	if err := bounded(n, f == nil); err != nil {
		return failed[V, List[T]](err)
	}
	return New(Definition[V, T, List[T]]{
		Take: func(_ *List[T], v V, _ int64) T { return f(v) },
		Put: func(l *List[T], t T) {
			truncate(&l.Values, &l.Dropped, n)
			if len(l.Values) < n {
				l.Values = append(l.Values, t)
			} else {
				l.Dropped++
			}
		},
		Merge: func(l *List[T], other List[T]) {
			truncate(&l.Values, &l.Dropped, n)
			take := min(len(other.Values), n-len(l.Values))
			l.Values = append(slices.Clip(l.Values), other.Values[:take]...)
			l.Dropped += other.Dropped + int64(len(other.Values)-take)
		},
	})
}

// truncate applies the limit to values that were stored under a higher one.
func truncate[T any](values *[]T, dropped *int64, n int) {
	if excess := len(*values) - n; excess > 0 {
		*values, *dropped = (*values)[:n:n], *dropped+int64(excess)
	}
}

func bounded(n int, isNil bool) error {
	if isNil {
		return errNil
	}
	if n < 1 {
		return fmt.Errorf("the aggregate may hold %d values: it must be 1 or more", n)
	}
	return nil
}

// A Ranking is the values with the greatest scores, as many as it may hold.
type Ranking[T any, N cmp.Ordered] struct {
	Places  []Place[T, N] // the greatest first
	Dropped int64         // how many others there were
}

// A Place is one of a Ranking.
type Place[T any, N cmp.Ordered] struct {
	Value T
	Score N
}

// Top keeps what f makes of the n values with the greatest scores, and counts the
// others. Of equal scores, the one that came first is greater; NaN is the least.
func Top[V, T any, N cmp.Ordered](n int, f func(V) T, score func(V) N) Aggregate[V, Ranking[T, N]] {
	if err := bounded(n, f == nil || score == nil); err != nil {
		return failed[V, Ranking[T, N]](err)
	}
	put := func(r *Ranking[T, N], p Place[T, N]) {
		truncate(&r.Places, &r.Dropped, n)
		i, _ := slices.BinarySearchFunc(r.Places, p.Score, func(other Place[T, N], score N) int {
			if cmp.Compare(other.Score, score) >= 0 {
				return -1
			}
			return 1
		})
		if len(r.Places) == n {
			r.Dropped++
		}
		if i == n {
			return
		}
		// Others may hold the places that there were: they are left alone.
		places := make([]Place[T, N], 0, min(len(r.Places)+1, n))
		places = append(append(places, r.Places[:i]...), p)
		r.Places = append(places, r.Places[i:min(len(r.Places), n-1)]...)
	}
	return New(Definition[V, Place[T, N], Ranking[T, N]]{
		Take: func(_ *Ranking[T, N], v V, _ int64) Place[T, N] { return Place[T, N]{f(v), score(v)} },
		Put:  put,
		Merge: func(r *Ranking[T, N], other Ranking[T, N]) {
			truncate(&r.Places, &r.Dropped, n)
			for _, p := range other.Places {
				put(r, p)
			}
			r.Dropped += other.Dropped
		},
	})
}
