package batch

import "fmt"

// These are the user functions of every job. Results are below 2^40, so that sums do not overflow.

// Mix combines two values, such that a wrong or missing one almost surely changes the result.
func Mix(a, b int64) int64 {
	h := (uint64(a)*0x9E3779B97F4A7C15 ^ uint64(b)) * 0xBF58476D1CE4E5B9
	return int64((h ^ h>>29) >> 24)
}

// Add adds a value to an aggregate of the node, which starts at 0.
func (n Node) Add(aggregate, v int64) int64 {
	switch {
	case n.Counts():
		return aggregate + 1
	case n.Folds() && aggregate != 0: // Reduce starts with the first value
		return Mix(aggregate, v)
	}
	return aggregate + v
}

// Pair is the joiner. A missing side is nil.
func Pair(left, right *int64) int64 {
	of := func(v *int64) int64 {
		if v == nil {
			return -1
		}
		return *v
	}
	return Mix(of(left), of(right))
}

// Keeps is the predicate of filters. TryMap fails, and DeleteWhen deletes, where it is false.
func Keeps(v int64) bool { return Mix(v, 1)%4 != 0 }

// Matches is the condition of a join.
func Matches(left, right int64) bool { return Keeps(Mix(left, right)) }

// Mapped is the function of all maps.
func Mapped(v int64) int64 { return Mix(v, 2) }

// Expanded is the function of FlatMap.
func Expanded(v int64) []int64 { return []int64{Mix(v, 3), Mix(v, 4)}[:Mix(v, 5)%3] }

// ID is the deduplication ID, the version and the score of a value.
func ID(v int64) int64 { return Mix(v, 6) % 4 }

// Folded combines the rows of a Top, such that their order matters.
func Folded(rows []int64) (v int64) {
	for _, row := range rows {
		v = Mix(v, row)
	}
	return v
}

// Key returns the name of key number i.
func Key(i int64) string { return string(rune('a' + i)) }

// KeyOf returns one of n keys for a value.
func KeyOf(v, n int64) string { return Key(Mix(v, 7) % n) }

// WindowKey puts a window into the key of its update.
func WindowKey(key string, start, end int64) string { return fmt.Sprintf("%s[%d,%d)", key, start, end) }
