package operator

import (
	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Contribution is a record value from one of several cogrouped streams, bound to that stream's aggregator. Unless
// created to be retained, it is valid only while the record is processed.
type Contribution[A any] interface {
	// AddTo calls the user's aggregator and returns the new aggregate.
	AddTo(a A) A
	// inputIndex returns the index of the record's stream.
	inputIndex() int
	cogroupValue
}

// contribution implements Contribution for a stream with values of type V.
type contribution[V, A any] struct {
	input     int
	add       func(A, V) A
	value     V
	copyValue deepcopy.Func[V]
}

// AddTo implements Contribution.
func (s *contribution[V, A]) AddTo(a A) A { return s.add(a, s.value) }

func (s *contribution[V, A]) inputIndex() int { return s.input }

// Contribute wraps each value of one input in a Contribution. Unless retained is set, it reuses one instance, since
// each record is aggregated before the next arrives.
func Contribute[K, V, A any](input int, add func(A, V) A, retained bool, next flow.Push[K, Contribution[A]]) flow.Push[K, V] {
	copyValue := deepcopy.For[V]()
	if retained {
		return func(c *flow.Context, k K, v V) { next(c, k, &contribution[V, A]{input, add, v, copyValue}) }
	}
	s := &contribution[V, A]{input: input, add: add, copyValue: copyValue}
	return func(c *flow.Context, k K, v V) {
		s.value = v
		next(c, k, s)
		var none V
		s.value = none
	}
}

// Contributed reverses Contribute: it unwraps and forwards the records of one input.
func Contributed[K, V, A any](input int, next flow.Push[K, V]) flow.Push[K, Contribution[A]] {
	return func(c *flow.Context, k K, s Contribution[A]) {
		if s, ok := s.(*contribution[V, A]); ok && s.input == input {
			next(c, k, s.value)
		}
	}
}
