package aggregate

import (
	"cmp"
	"fmt"
	"slices"
)

// List is the accumulator of [Collect]: the first values, up to a limit.
type List[T any] struct {
	Values  []T
	Dropped int64 // number of values beyond the limit
}

// Collect returns an aggregate that keeps the results of f for the first n values, in arrival order, and counts the
// rest.
func Collect[V, T any](n int, f func(V) T) Aggregate[V, List[T]] {
	if err := validateLimit(n, f == nil); err != nil {
		return invalid[V, List[T]](err)
	}
	return named("collect", New(Definition[V, T, List[T]]{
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
	}))
}

// truncate applies the limit to values that were stored under a higher one.
func truncate[T any](values *[]T, dropped *int64, n int) {
	if excess := len(*values) - n; excess > 0 {
		*values, *dropped = (*values)[:n:n], *dropped+int64(excess)
	}
}

func validateLimit(n int, isNil bool) error {
	if isNil {
		return errNil
	}
	if n < 1 {
		return fmt.Errorf("invalid aggregate size limit %d: must be at least 1", n)
	}
	return nil
}

// Ranking is the accumulator of [Top]: the highest-scoring values, up to a limit.
type Ranking[T any, N cmp.Ordered] struct {
	Places  []Place[T, N] // highest score first
	Dropped int64         // number of values that are not in Places
}

// Place is one entry of a top-N [Ranking]: a value and the score that determines its rank.
type Place[T any, N cmp.Ordered] struct {
	Value T
	Score N
}

// Top returns an aggregate that keeps the results of f for the n highest-scoring values, and counts the rest. On a tie,
// the first to arrive ranks higher. NaN ranks lowest.
func Top[V, T any, N cmp.Ordered](n int, f func(V) T, score func(V) N) Aggregate[V, Ranking[T, N]] {
	if err := validateLimit(n, f == nil || score == nil); err != nil {
		return invalid[V, Ranking[T, N]](err)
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
		// Copy on write, because other accumulators may share the slice.
		places := make([]Place[T, N], 0, min(len(r.Places)+1, n))
		places = append(append(places, r.Places[:i]...), p)
		r.Places = append(places, r.Places[i:min(len(r.Places), n-1)]...)
	}
	return named("top", New(Definition[V, Place[T, N], Ranking[T, N]]{
		Take: func(_ *Ranking[T, N], v V, _ int64) Place[T, N] { return Place[T, N]{f(v), score(v)} },
		Put:  put,
		Merge: func(r *Ranking[T, N], other Ranking[T, N]) {
			truncate(&r.Places, &r.Dropped, n)
			for _, p := range other.Places {
				put(r, p)
			}
			r.Dropped += other.Dropped
		},
	}))
}
