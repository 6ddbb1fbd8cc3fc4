package operator

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/data/joindef"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// A joinRecord is a record in a join buffer. side selects whether left or right holds its value.
type joinRecord[L, R any] struct {
	left    L
	right   R
	lag     int64 // event time minus carried watermark, in ms
	side    joindef.Side
	matched bool // tracked only for an outer side
}

// joinRecordSerde encodes a joinRecord:
//
//	flags | varint lag | value
type joinRecordSerde[L, R any] struct {
	left  serde.Serde[L]
	right serde.Serde[R]
}

// Flags of an encoded joinRecord.
const (
	isRight        = 1
	isMatched      = store.Matched
	knownJoinFlags = isRight | isMatched
)

// Append implements serde.Serde.
func (s joinRecordSerde[L, R]) Append(dst []byte, w joinRecord[L, R]) ([]byte, error) {
	flags := byte(0)
	if w.side == joindef.Right {
		flags |= isRight
	}
	if w.matched {
		flags |= isMatched
	}
	out := binary.AppendVarint(append(dst, flags), w.lag)
	var err error
	if w.side == joindef.Right {
		out, err = s.right.Append(out, w.right)
	} else {
		out, err = s.left.Append(out, w.left)
	}
	if err != nil {
		return dst, err
	}
	return out, nil
}

// Decode implements serde.Serde.
func (s joinRecordSerde[L, R]) Decode(src []byte) (w joinRecord[L, R], err error) {
	lag, value, err := splitJoinRecord(src)
	if err != nil {
		return w, err
	}
	w.lag, w.matched = lag, src[0]&isMatched != 0
	if src[0]&isRight != 0 {
		w.side = joindef.Right
		w.right, err = s.right.Decode(value)
	} else {
		w.left, err = s.left.Decode(value)
	}
	return w, err
}

// splitJoinRecord checks the flags of an encoded joinRecord, and returns its lag and its encoded value.
func splitJoinRecord(src []byte) (lag int64, value []byte, err error) {
	if len(src) == 0 {
		return 0, nil, errors.New("cannot decode a buffered record of a stream-stream join: the stored value is empty, so the " +
			"state is corrupt; " + remedy.RestoreEarlier)
	}
	if src[0]&^knownJoinFlags != 0 {
		return 0, nil, fmt.Errorf("a buffered record of a stream-stream join has unknown flags %#x: it was written by a newer "+
			"version of Weir; upgrade Weir to read it", src[0])
	}
	lag, n := binary.Varint(src[1:])
	if n <= 0 {
		return 0, nil, errors.New("cannot decode a buffered record of a stream-stream join: the stored value is truncated, so the " +
			"state is corrupt; " + remedy.RestoreEarlier)
	}
	return lag, src[1+n:], nil
}

// Describe names the encodings of both sides.
func (s joinRecordSerde[L, R]) Describe() string { return DescribeJoinBuffer(s.left, s.right) }

// DescribeJoinBuffer returns the store descriptor's encoding name for a stream-stream join.
func DescribeJoinBuffer(left, right any) string {
	return "join(" + serde.Describe(left) + "," + serde.Describe(right) + ")"
}
