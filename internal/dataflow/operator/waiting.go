package operator

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
)

// A waiting is a record in a join's buffer: a value of the side that it is of.
type waiting[L, R any] struct {
	left  L
	right R
	lag   int64 // how far the watermark that it carried was behind its time, ms
	side  join.Side
	met   bool // it met another; only kept where its side may leave alone
}

// waitingSerde is how a join keeps what waits:
//
//	flags | varint lag | value
type waitingSerde[L, R any] struct {
	left  serde.Serde[L]
	right serde.Serde[R]
}

// The flags of what waits.
const (
	isRight = 1 << iota
	hasMet
	allWaiting = isRight | hasMet
)

// Append implements serde.Serde.
func (s waitingSerde[L, R]) Append(dst []byte, w waiting[L, R]) ([]byte, error) {
	flags := byte(0)
	if w.side == join.Right {
		flags |= isRight
	}
	if w.met {
		flags |= hasMet
	}
	out := binary.AppendVarint(append(dst, flags), w.lag)
	var err error
	if w.side == join.Right {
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
func (s waitingSerde[L, R]) Decode(src []byte) (w waiting[L, R], err error) {
	if len(src) == 0 {
		return w, errors.New("a waiting record without flags")
	}
	if src[0]&^allWaiting != 0 {
		return w, fmt.Errorf("a waiting record with flags %#x: written by a newer version of Weir", src[0])
	}
	lag, n := binary.Varint(src[1:])
	if n <= 0 {
		return w, errors.New("a waiting record is cut short")
	}
	w.lag, w.met = lag, src[0]&hasMet != 0
	if value := src[1+n:]; src[0]&isRight != 0 {
		w.side = join.Right
		w.right, err = s.right.Decode(value)
	} else {
		w.left, err = s.left.Decode(value)
	}
	return w, err
}

// Describe names the encodings of both sides.
func (s waitingSerde[L, R]) Describe() string { return DescribeWaiting(s.left, s.right) }

// DescribeWaiting is how a join's descriptor names the encodings of both sides.
func DescribeWaiting[L, R any](left serde.Serde[L], right serde.Serde[R]) string {
	return fmt.Sprintf("join(%s,%s)", serde.Describe(left), serde.Describe(right))
}
