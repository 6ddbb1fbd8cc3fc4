package sketch

import (
	"math"

	"github.com/DataDog/sketches-go/ddsketch"
	"github.com/DataDog/sketches-go/ddsketch/encoding"
	"github.com/DataDog/sketches-go/ddsketch/store"
)

const (
	maxEncodedBytes = 128 << 10 // more than twice the largest sketch of either kind
	maxBinIndex     = 1 << 16   // beyond the bin of any float64
	setPrecision    = 14
)

// decodeQuantiles decodes a sketch with extra validation. The library alone ignores errors in bins, reallocates
// whenever counts cancel out, and accepts index mappings that cannot be merged later.
func decodeQuantiles(data []byte) (*ddsketch.DDSketch, error) {
	if len(data) > maxEncodedBytes {
		return nil, errDecode
	}
	s := newSketch()
	positive, negative := &checkedStore{Store: s.GetPositiveValueStore()}, &checkedStore{Store: s.GetNegativeValueStore()}
	checked := ddsketch.NewDDSketch(s.IndexMapping, positive, negative)
	if err := checked.DecodeAndMergeWith(data); err != nil {
		return nil, err
	}
	if positive.corrupt || negative.corrupt || !isCount(checked.GetZeroCount()) || !isCount(checked.GetCount()) {
		return nil, errDecode
	}
	return s, s.AddWithCount(0, checked.GetZeroCount())
}

func isCount(n float64) bool { return n >= 0 && n < 1<<53 && n == math.Trunc(n) }

// A checkedStore passes only valid bins on to its store.
type checkedStore struct {
	store.Store
	corrupt bool
}

func (s *checkedStore) Add(index int) { s.AddWithCount(index, 1) }

func (s *checkedStore) AddWithCount(index int, count float64) {
	if s.corrupt = s.corrupt || index < -maxBinIndex || index > maxBinIndex || !isCount(count); !s.corrupt {
		s.Store.AddWithCount(index, count)
	}
}

func (s *checkedStore) DecodeAndMergeWith(b *[]byte, mode encoding.SubFlag) error {
	err := store.DecodeAndMergeWith(s, b, mode)
	s.corrupt = s.corrupt || err != nil
	return err
}
