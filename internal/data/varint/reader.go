// Package varint decodes binary formats that consist of varints and byte strings.
package varint

import (
	"encoding/binary"
	"errors"
)

// ErrMalformed is the error of a Reader whose input lacks a field, or has an invalid one.
var ErrMalformed = errors.New("the encoded data is truncated or malformed")

// A Reader reads fields from Rest, the remaining input, and keeps the first error in Err. A read that fails discards the input, so
// that all further reads return zero, and the caller need only check Err at the end.
type Reader struct {
	Rest []byte
	Err  error
}

// Fail discards the input, and sets Err unless it is set.
func (r *Reader) Fail(err error) {
	if r.Err == nil {
		r.Err = err
	}
	r.Rest = nil
}

// Require fails with ErrMalformed unless the fields that the caller has read are valid.
func (r *Reader) Require(areValid bool) {
	if !areValid {
		r.Fail(ErrMalformed)
	}
}

// Finish returns Err, or ErrMalformed if input remains.
func (r *Reader) Finish() error {
	r.Require(len(r.Rest) == 0)
	return r.Err
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.Rest) == 0 {
		r.Fail(ErrMalformed)
		return 0
	}
	b := r.Rest[0]
	r.Rest = r.Rest[1:]
	return b
}

// Take reads n bytes. The result aliases the input.
func (r *Reader) Take(n uint64) []byte {
	if n > uint64(len(r.Rest)) {
		r.Fail(ErrMalformed)
		return nil
	}
	b := r.Rest[:n]
	r.Rest = r.Rest[n:]
	return b
}

// Bytes reads a uvarint and that many bytes. The result aliases the input.
func (r *Reader) Bytes() []byte { return r.Take(r.Uvarint()) }

// Varint reads a signed varint.
func (r *Reader) Varint() int64 { return Unzigzag(r.Uvarint()) }

// Uvarint reads an unsigned varint.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 {
		r.Fail(ErrMalformed)
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// MinimalUvarint is like Uvarint, but accepts only the shortest encoding of each number.
func (r *Reader) MinimalUvarint() uint64 {
	before := r.Rest
	v := r.Uvarint()
	if n := len(before) - len(r.Rest); r.Err == nil && n > 1 && before[n-1] == 0 {
		r.Fail(ErrMalformed)
		return 0
	}
	return v
}

// Zigzag maps numbers close to zero, of either sign, to small ones. It is the mapping of binary.AppendVarint.
func Zigzag(v int64) uint64 { return uint64(v)<<1 ^ uint64(v>>63) }

// Unzigzag is the inverse of Zigzag.
func Unzigzag(u uint64) int64 { return int64(u>>1) ^ -int64(u&1) }
