package msgpackplan

import (
	"encoding/binary"
	"time"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// A reader consumes unvalidated input. After a method has failed, its offset has no meaning.
type reader struct {
	src []byte
	off int
	// budget is the number of elements that containers may still declare. Each needs at least a byte, and comparing a length
	// with the remaining input alone would let nested containers claim the same bytes repeatedly.
	budget int
}

// invalidCode is the one byte that starts no value.
const invalidCode = 0xc1

// code consumes a type byte.
func (r *reader) code() byte {
	if uint(r.off) >= uint(len(r.src)) {
		return invalidCode
	}
	r.off++
	return r.src[r.off-1]
}

// consume consumes prefix if the input continues with it.
func (r *reader) consume(prefix string) bool {
	if end := r.off + len(prefix); end <= len(r.src) && string(r.src[r.off:end]) == prefix {
		r.off = end
		return true
	}
	return false
}

func (r *reader) consumeNil() bool {
	if uint(r.off) < uint(len(r.src)) && r.src[r.off] == msgpcode.Nil {
		r.off++
		return true
	}
	return false
}

func (r *reader) take(n uint64) ([]byte, bool) {
	if n > uint64(len(r.src)-r.off) {
		return nil, false
	}
	r.off += int(n)
	return r.src[r.off-int(n) : r.off], true
}

// number consumes an unsigned number of 1, 2, 4 or 8 bytes.
func (r *reader) number(size uint64) (uint64, bool) {
	switch b, _ := r.take(size); len(b) {
	case 1:
		return uint64(b[0]), true
	case 2:
		return uint64(binary.BigEndian.Uint16(b)), true
	case 4:
		return uint64(binary.BigEndian.Uint32(b)), true
	case 8:
		return binary.BigEndian.Uint64(b), true
	}
	return 0, false
}

// integer consumes an integer in any encoding. If it is negative, n holds its two's complement.
func (r *reader) integer() (n uint64, negative, ok bool) {
	switch c := r.code(); {
	case msgpcode.IsFixedNum(c):
		return uint64(int8(c)), int8(c) < 0, true
	case c >= msgpcode.Uint8 && c <= msgpcode.Uint64:
		n, ok = r.number(1 << (c - msgpcode.Uint8))
		return n, false, ok
	case c >= msgpcode.Int8 && c <= msgpcode.Int64:
		size := uint64(1) << (c - msgpcode.Int8)
		n, ok = r.number(size)
		signed := int64(n<<(64-8*size)) >> (64 - 8*size)
		return uint64(signed), signed < 0, ok
	}
	return 0, false, false
}

// bytes consumes a string or binary value. The result is part of the input.
func (r *reader) bytes() ([]byte, bool) {
	switch c := r.code(); {
	case msgpcode.IsFixedString(c):
		return r.take(uint64(c & msgpcode.FixedStrMask))
	case c >= msgpcode.Str8 && c <= msgpcode.Str32:
		return r.sized(1<<(c-msgpcode.Str8), 0)
	case c >= msgpcode.Bin8 && c <= msgpcode.Bin32:
		return r.sized(1<<(c-msgpcode.Bin8), 0)
	}
	return nil, false
}

// sized consumes a length of width bytes, and then as many bytes plus extra.
func (r *reader) sized(width, extra uint64) ([]byte, bool) {
	n, ok := r.number(width)
	if !ok {
		return nil, false
	}
	return r.take(n + extra)
}

func (r *reader) arrayLength(c byte) (int, bool) {
	return r.length(c, msgpcode.FixedArrayLow, msgpcode.Array16)
}

func (r *reader) mapLength(c byte) (int, bool) {
	return r.length(c, msgpcode.FixedMapLow, msgpcode.Map16)
}

// length consumes the rest of the container header that began with c. It consumes nothing if c is of another kind.
func (r *reader) length(c, fixed, code16 byte) (int, bool) {
	n, ok := uint64(c&0x0f), c&0xf0 == fixed
	if c == code16 || c == code16+1 {
		n, ok = r.number(2 << (c - code16))
	}
	if !ok || n > uint64(r.budget) {
		return 0, false
	}
	r.budget -= int(n)
	return int(n), true
}

func (r *reader) time() (time.Time, bool) {
	var seconds, nanos uint64
	var ok bool
	switch {
	case r.consume(timestamp64):
		seconds, ok = r.number(8)
		seconds, nanos = seconds&(1<<secondsBits-1), seconds>>secondsBits
	case r.consume(timestamp32):
		seconds, ok = r.number(4)
	case r.consume(timestamp96):
		if nanos, ok = r.number(4); ok {
			seconds, ok = r.number(8)
		}
	}
	return time.Unix(int64(seconds), int64(nanos)).UTC(), ok
}

// skip validates and consumes any value.
func (r *reader) skip(depth int) (ok bool) {
	children := 0
	switch c := r.code(); {
	case msgpcode.IsFixedNum(c) || c == msgpcode.Nil || c == msgpcode.False || c == msgpcode.True:
		return true
	case msgpcode.IsString(c) || msgpcode.IsBin(c):
		r.off--
		_, ok = r.bytes()
	case c >= msgpcode.Float && c <= msgpcode.Int64:
		_, ok = r.take(1 << (c & 3)) // for all numbers, the low bits of the code are the logarithm of the size
	case msgpcode.IsFixedExt(c):
		_, ok = r.take(1 + 1<<(c-msgpcode.FixExt1))
	case msgpcode.IsExt(c):
		_, ok = r.sized(1<<(c-msgpcode.Ext8), 1)
	default:
		if children, ok = r.arrayLength(c); !ok {
			children, ok = r.mapLength(c)
			children *= 2
		}
	}
	for ; ok && children > 0; children-- {
		ok = depth < maxDepth && r.skip(depth+1)
	}
	return ok
}
