package operator

import (
	"encoding/binary"
	"errors"

	"github.com/weirstream/weir/internal/data/lenprefix"
)

// A rankingResult identifies the first rows of a group. It is immutable.
type rankingResult struct {
	time    int64    // the latest event time of the changes that have reached it, in ms
	entries []string // in ascending order
}

// rankingResultSerde encodes a rankingResult:
//
//	varint time | for each entry: uvarint length | entry
type rankingResultSerde struct{}

// Append implements serde.Serde.
func (rankingResultSerde) Append(dst []byte, r rankingResult) ([]byte, error) {
	dst = binary.AppendVarint(dst, r.time)
	for _, entry := range r.entries {
		dst = append(binary.AppendUvarint(dst, uint64(len(entry))), entry...)
	}
	return dst, nil
}

var errMalformedRanking = errors.New("truncated list of the first rows of a group")

// Decode implements serde.Serde.
func (rankingResultSerde) Decode(src []byte) (r rankingResult, err error) {
	n := 0
	if r.time, n = binary.Varint(src); n <= 0 {
		return r, errMalformedRanking
	}
	for src = src[n:]; len(src) > 0; {
		entry, rest, ok := lenprefix.Cut(src)
		if !ok {
			return r, errMalformedRanking
		}
		r.entries, src = append(r.entries, string(entry)), rest
	}
	return r, nil
}

// Describe returns the name of the encoding, which is stored for compatibility checks.
func (rankingResultSerde) Describe() string { return "ranking" }
