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
	bins     = 2048 // per sign; covers a ratio of 10^17 between the largest and smallest magnitude
)

// Quantiles estimates quantiles with a relative error of 1%, using DDSketch. It has up to 2,048 bins for each sign. If
// the largest magnitude exceeds 10^17 times the smallest, the bins nearest to zero are collapsed into larger ones. The
// zero value is an empty sketch.
type Quantiles struct{ s *ddsketch.DDSketch }

// Count returns the number of values in the sketch.
func (q Quantiles) Count() int64 {
	if q.s == nil {
		return 0
	}
	return int64(q.s.GetCount())
}

// At returns the estimated p-quantile; At(0.5) is the median. It returns NaN if the sketch is empty or p is outside [0,
// 1].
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

func newStore() store.Store { return store.NewCollapsingLowestDenseStore(bins) }

func newSketch() *ddsketch.DDSketch {
	m, err := mapping.NewLogarithmicMapping(accuracy)
	if err != nil {
		panic(err) // the accuracy is a constant
	}
	return ddsketch.NewDDSketchFromStoreProvider(m, newStore)
}

// MarshalBinary implements encoding.BinaryMarshaler. The encoding is a uvarint count, which detects truncation,
// followed by the sketch.
func (q Quantiles) MarshalBinary() ([]byte, error) {
	if q.s == nil {
		return []byte{}, nil
	}
	data := binary.AppendUvarint(nil, uint64(q.s.GetCount()))
	q.s.Encode(&data, false)
	return data, nil
}

var errDecode = errors.New("cannot decode quantiles: the data is truncated or corrupt")

// UnmarshalBinary replaces q with the sketch that [Quantiles.MarshalBinary] encoded in data. Empty data yields an empty
// sketch. On error, q is left empty.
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

// Distribution returns an aggregate that estimates quantiles of the results of f. See [Quantiles] for its accuracy. NaN
// is ignored. An infinity or a value close to math.MaxFloat64 is an error, which the error policy handles.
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
				panic(err) // unreachable: Take checked the range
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
				panic(fmt.Errorf("%v is too large for a quantile sketch: the maximum magnitude is %v; "+
					"filter or scale such values before the aggregation", n, greatest))
			}
			return n
		}
	}
	return aggregate.New(d)
}
