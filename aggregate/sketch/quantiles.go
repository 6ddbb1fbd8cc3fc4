package sketch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/DataDog/sketches-go/ddsketch"
	"github.com/DataDog/sketches-go/ddsketch/mapping"
	"github.com/DataDog/sketches-go/ddsketch/store"

	"github.com/weirstream/weir/aggregate"
)

const (
	accuracy = 0.01 // relative
	bins     = 2048 // of each sign: numbers whose largest is 10^17 times the least that is told apart
)

// Quantiles know about how numbers were distributed, by a DDSketch: a quantile is within 1 % of the number that it stands for.
// It takes up to 2,048 counters for positive numbers, and as many for negative ones; where that is too few, since the greatest
// is more than 10^17 times the least, the numbers nearest to zero count as greater ones. Its zero value is empty.
type Quantiles struct{ s *ddsketch.DDSketch }

// Count is how many numbers there were.
func (q Quantiles) Count() int64 {
	if q.s == nil {
		return 0
	}
	return int64(q.s.GetCount())
}

// At is the number that a part p of all, from 0 to 1, is not greater than: At(0.5) is the median. It is NaN if there are no
// numbers, or if p is no such part.
func (q Quantiles) At(p float64) float64 {
	if q.s == nil {
		return math.NaN()
	}
	n, err := q.s.GetValueAtQuantile(p)
	if err != nil {
		return math.NaN()
	}
	return n
}

func stored() store.Store { return store.NewCollapsingLowestDenseStore(bins) }

func newSketch() *ddsketch.DDSketch {
	m, err := mapping.NewLogarithmicMapping(accuracy)
	if err != nil {
		panic(err) // the accuracy is a constant
	}
	return ddsketch.NewDDSketchFromStoreProvider(m, stored)
}

// MarshalBinary implements encoding.BinaryMarshaler: uvarint count | sketch. By the count it is known that all was read.
func (q Quantiles) MarshalBinary() ([]byte, error) {
	if q.s == nil {
		return []byte{}, nil
	}
	data := binary.AppendUvarint(nil, uint64(q.s.GetCount()))
	q.s.Encode(&data, false)
	return data, nil
}

var errDecode = errors.New("cannot decode quantiles: the data is cut short or damaged")

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (q *Quantiles) UnmarshalBinary(data []byte) (err error) {
	if q.s = nil; len(data) == 0 {
		return nil
	}
	count, n := binary.Uvarint(data)
	if n <= 0 {
		return errDecode
	}
	s, err := decodeQuantiles(data[n:])
	if err != nil {
		return fmt.Errorf("cannot decode quantiles: %w", err)
	}
	if uint64(s.GetCount()) != count {
		return errDecode
	}
	q.s = s
	return nil
}

// Distribution keeps how the results of f are distributed; see Quantiles for the error. NaN is left out. An infinite number, or
// one near the greatest float64, is an error, which the error policy judges.
func Distribution[V any, N aggregate.Number](f func(V) N) aggregate.Aggregate[V, Quantiles] {
	greatest := newSketch().MaxIndexableValue()
	d := aggregate.Definition[V, float64, Quantiles]{
		Put: func(q *Quantiles, n float64) {
			if math.IsNaN(n) {
				return
			}
			if q.s == nil {
				q.s = newSketch()
			}
			if err := q.s.Add(n); err != nil {
				panic(err) // Take has seen to that
			}
		},
		Merge: func(q *Quantiles, other Quantiles) {
			if other.s == nil {
				return
			}
			if q.s == nil {
				q.s = newSketch()
			}
			if err := q.s.MergeWith(other.s); err != nil {
				panic(err)
			}
		},
		Clone: func(q Quantiles) Quantiles {
			if q.s != nil {
				q.s = q.s.Copy()
			}
			return q
		},
	}
	if f != nil {
		d.Take = func(_ *Quantiles, v V, _ int64) float64 {
			n := float64(f(v))
			if math.Abs(n) > greatest {
				panic(fmt.Errorf("%v is too great for quantiles, which reach to %v", n, greatest))
			}
			return n
		}
	}
	return aggregate.New(d)
}
