package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Share is what one record of several streams adds to the aggregate that they
// have in common. Unless it is to be kept, it is the record's for as long as that is at
// hand.
type Share[A any] interface {
	// AddTo calls the user's function, and returns what a becomes.
	AddTo(a A) A
	// from is the number of the record's stream.
	from() int
	cogroupValue
}

// share is a Share of a record of one input.
type share[V, A any] struct {
	input     int
	add       func(A, V) A
	value     V
	copyValue deepcopy.Func[V]
}

// AddTo implements Share.
func (s *share[V, A]) AddTo(a A) A { return s.add(a, s.value) }

func (s *share[V, A]) from() int { return s.input }

// Contribute makes a Share of each record of an input: the same one each time, since a
// record is folded before the next one comes, unless shares are to be kept.
func Contribute[K, V, A any](input int, add func(A, V) A, kept bool, next flow.Push[K, Share[A]]) flow.Push[K, V] {
	copyValue := deepcopy.For[V]()
	if kept {
		return func(c *flow.Context, k K, v V) { next(c, k, &share[V, A]{input, add, v, copyValue}) }
	}
	s := &share[V, A]{input: input, add: add, copyValue: copyValue}
	return func(c *flow.Context, k K, v V) {
		s.value = v
		next(c, k, s)
		var none V
		s.value = none
	}
}

// Contributed hands on the records of one input, as they were before Contribute.
func Contributed[K, V, A any](input int, next flow.Push[K, V]) flow.Push[K, Share[A]] {
	return func(c *flow.Context, k K, s Share[A]) {
		if s, ok := s.(*share[V, A]); ok && s.input == input {
			next(c, k, s.value)
		}
	}
}
