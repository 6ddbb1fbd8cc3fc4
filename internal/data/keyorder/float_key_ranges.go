package keyorder

import (
	"cmp"
	"encoding/binary"
	"math"
	"reflect"
)

// A Segment is the encoded keys in [From, To).
type Segment struct {
	From, To   []byte
	Descending bool // greater bytes encode smaller keys
}

// IsFloat64 reports whether keys of type t, in the encoding that serde.Describe names, are laid out as FloatSegments assumes.
func IsFloat64(t reflect.Type, encoding string) bool {
	return t.Kind() == reflect.Float64 && encoding == "float64"
}

// FloatSegments returns where serde.Float64 stores the keys between two bounds, both included, in key order: NaN, negative
// numbers, positive numbers. The bounds are of kind float64, or nil for none.
func FloatSegments(from, through any) (segments []Segment) {
	const sign, infinity = 1 << 63, 0x7ff << 52
	lo, hi := math.NaN(), math.Inf(1)
	if from != nil {
		lo = reflect.ValueOf(from).Float()
	}
	if through != nil {
		hi = reflect.ValueOf(through).Float()
	}
	if cmp.Less(hi, lo) {
		return nil
	}
	add := func(first, last uint64) {
		encode := binary.BigEndian.AppendUint64
		segments = append(segments, Segment{encode(nil, first), encode(nil, last+1), first >= sign})
	}
	if math.IsNaN(lo) {
		add(infinity+1, sign-1)
		lo = math.Inf(-1)
	}
	if lo <= 0 && !math.IsNaN(hi) {
		add(math.Float64bits(min(hi, 0))|sign, math.Float64bits(lo)|sign)
	}
	if hi >= 0 {
		add(math.Float64bits(max(lo, 0))&^sign, math.Float64bits(hi)&^sign)
	}
	return segments
}
