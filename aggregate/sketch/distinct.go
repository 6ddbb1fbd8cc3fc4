// Package sketch has aggregates for Summarize that estimate, in bounded space: how many distinct values there were, and
// quantiles. It is apart from package aggregate because of the libraries that it needs.
package sketch

import (
	"fmt"

	"github.com/axiomhq/hyperloglog"

	"github.com/weirstream/weir/aggregate"
)

// A Set knows about how many distinct values went into it, by HyperLogLog with 2^14 registers: the standard error is 0.8 %,
// and that of a few hundred values below 1 in 1,000. It takes up to 16 KiB, and little while there are few values. Its zero
// value is empty.
type Set struct{ s *hyperloglog.Sketch }

// Count estimates the number of distinct values.
func (s Set) Count() uint64 {
	if s.s == nil {
		return 0
	}
	return s.s.Clone().Estimate() // which may change what it is called on
}

// MarshalBinary implements encoding.BinaryMarshaler. Equal sets have equal bytes, whatever the order of their values was.
func (s Set) MarshalBinary() ([]byte, error) {
	if s.s == nil {
		return []byte{}, nil
	}
	c := s.s.Clone()
	c.Estimate() // brings it into the one form that does not depend on the order
	return c.MarshalBinary()
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (s *Set) UnmarshalBinary(data []byte) error {
	if s.s = nil; len(data) == 0 {
		return nil
	}
	if len(data) < 2 || len(data) > maxEncodedBytes || data[1] != setPrecision {
		return fmt.Errorf("cannot decode a set of distinct values: %d bytes are not a sketch of precision %d", len(data), setPrecision)
	}
	sketch := hyperloglog.New()
	if err := sketch.UnmarshalBinary(data); err != nil {
		return fmt.Errorf("cannot decode a set of distinct values: %w", err)
	}
	s.s = sketch
	return nil
}

// Distinct counts the distinct results of f, which are text or bytes; see Set for the error.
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
