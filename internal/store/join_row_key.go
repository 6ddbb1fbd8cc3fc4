package store

import (
	"encoding/binary"
	"fmt"

	"github.com/weirstream/weir/internal/store/keys"
)

// The row key of a join is uvarint(len) ‖ key ‖ side ‖ time ‖ sequence number.

// joinKeySuffixLen is the length of side ‖ time ‖ sequence number at the end of a row key.
const joinKeySuffixLen = 1 + 8 + 4

// splitBuffered parses a row key and returns its side and the length of its length-prefixed record key.
func splitBuffered(rowKey string) (side, n int, err error) {
	size, l := binary.Uvarint([]byte(rowKey[:min(len(rowKey), binary.MaxVarintLen64)]))
	n = len(rowKey) - joinKeySuffixLen
	if l <= 0 || n < l || uint64(n-l) != size || rowKey[n] > 1 {
		return 0, 0, fmt.Errorf("malformed join buffer row key %q", rowKey)
	}
	return int(rowKey[n]), n, nil
}

func bufferedKey(rowKey string) string {
	_, l := binary.Uvarint([]byte(rowKey[:min(len(rowKey), binary.MaxVarintLen64)]))
	return rowKey[l : len(rowKey)-joinKeySuffixLen]
}

func sideOf(rowKey string) int { return int(rowKey[len(rowKey)-joinKeySuffixLen]) }

// joinPrefix returns uvarint(len) ‖ key of a row key.
func joinPrefix(rowKey string) string { return rowKey[:len(rowKey)-joinKeySuffixLen] }

func joinTime(rowKey string) int64 { return keys.DecodeTime(rowKey[len(rowKey)-12:]) }

func joinSequence(rowKey string) uint32 {
	return binary.BigEndian.Uint32([]byte(rowKey[len(rowKey)-4:]))
}

// sideIndexKey returns the time index key of a join row.
func sideIndexKey(side int, ms int64, rowKey string) string {
	return indexKey(Deadline{Clock(side), ms}, rowKey)
}

// sideIndexRange returns the range of a side's index entries with timestamps from ms on.
func sideIndexRange(side int, ms int64) (lo, hi string) {
	return sideIndexKey(side, ms, ""), string([]byte{byte(side) + 1})
}
