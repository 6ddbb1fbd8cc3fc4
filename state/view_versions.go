package state

import (
	"math"

	"github.com/weirstream/weir/serde"
)

// RowsByVersion is the Layout of a Versioned store. What Selected.Value holds, History takes apart.
func RowsByVersion() Layout { return versionRows{} }

// A Past is a value that a key had from a time on, until another one came or it was deleted.
type Past struct {
	Value       []byte
	From, Until int64 // ms; Until is math.MaxInt64 for the latest
}

// History returns the values that a key of a Versioned store had at some time in [from, to), in the order of time, from
// what its row holds. Of versions of one time the last counts.
func History(row []byte, from, to int64) ([]Past, error) {
	versions, err := historySerde[[]byte]{serde.Bytes}.Decode(row)
	if err != nil {
		return nil, err
	}
	var list []Past
	for i, v := range versions {
		until := int64(math.MaxInt64)
		if i+1 < len(versions) {
			until = versions[i+1].Time
		}
		if !v.Deleted && v.Time < until && v.Time < to && until > from {
			list = append(list, Past{v.Value, v.Time, until})
		}
	}
	return list, nil
}

// Since is the time since when a Versioned store has all versions of its keys, at a watermark. The end of a bounded run is
// no time at which anything is forgotten.
func Since(watermark, retention int64) int64 {
	if watermark < math.MinInt64+retention || watermark == math.MaxInt64 {
		return math.MinInt64
	}
	return watermark - retention
}
