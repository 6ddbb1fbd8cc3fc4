// Package sketch provides approximate aggregates for Summarize that use bounded memory: distinct counts and quantiles.
// It is separate from package aggregate because it has third-party dependencies.
package sketch

import (
	"fmt"

	"github.com/axiomhq/hyperloglog"

	"github.com/weirstream/weir/aggregate"
)

// Set estimates a distinct count using HyperLogLog with 2^14 registers. The standard error is 0.8%, and below 0.1% for
// a few hundred values. It uses up to 16 KiB, and less at low cardinality. The zero value is an empty set.
type Set struct{ s *hyperloglog.Sketch }

// Count estimates the number of distinct values.
func (s Set) Count() uint64 {
	if s.s == nil {
		return 0
	}
	return s.s.Clone().Estimate() // Estimate may modify its receiver
}

// MarshalBinary implements encoding.BinaryMarshaler. Equal sets encode to equal bytes, regardless of insertion order.
func (s Set) MarshalBinary() ([]byte, error) {
	if s.s == nil {
		return []byte{}, nil
	}
	c := s.s.Clone()
	c.Estimate() // normalizes the representation
	return c.MarshalBinary()
}

// UnmarshalBinary replaces s with the set that [Set.MarshalBinary] encoded in data. Empty data yields an empty set. On
// error, s is left empty.
func (s *Set) UnmarshalBinary(data []byte) error {
	if s.s = nil; len(data) == 0 {
		return nil
	}
	if len(data) < 2 || len(data) > maxEncodedBytes || data[1] != setPrecision {
		return fmt.Errorf("cannot decode a set of distinct values: the %d-byte input is not a HyperLogLog sketch of precision %d",
			len(data), setPrecision)
	}
	sketch := hyperloglog.New()
	if err := sketch.UnmarshalBinary(data); err != nil {
		return fmt.Errorf("cannot decode a set of distinct values: %w", err)
	}
	s.s = sketch
	return nil
}

// Distinct returns an aggregate that estimates the number of distinct results of f. See [Set] for its accuracy.
func Distinct[V any, B ~string | ~[]byte](f func(V) B) aggregate.Aggregate[V, Set] {
	d := aggregate.Definition[V, []byte, Set]{
		Put: func(s *Set, value []byte) {
			if s.s == nil {
				s.s = hyperloglog.New()
			}
			s.s.Insert(value)
		},
		Merge: func(s *Set, other Set) {
			if other.s == nil {
				return
			}
			if s.s == nil {
				s.s = hyperloglog.New()
			}
			if err := s.s.Merge(other.s); err != nil {
				panic(err)
			}
		},
		Clone: func(s Set) Set {
			if s.s != nil {
				s.s = s.s.Clone()
			}
			return s
		},
	}
	if f != nil {
		d.Take = func(_ *Set, v V, _ int64) []byte { return []byte(f(v)) }
	}
	return aggregate.New(d)
}
