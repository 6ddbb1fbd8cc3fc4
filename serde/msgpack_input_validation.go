package serde

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// maxDepth is the maximum nesting depth, the same as in encoding/json. It is checked before decoding, because the
// decoder is recursive and a stack overflow is fatal in Go.
const maxDepth = 10_000

// An extent is a range of bytes, [from, to).
type extent struct{ from, to int }

// scanner validates that its input is exactly one well-formed MessagePack value. This is needed because the decoder
// allocates declared lengths before it reads the data, and does not limit nesting. After a successful scan, no declared
// length exceeds the input.
type scanner struct {
	src  []byte
	off  int
	exts []extent // bodies of the extension values, in input order
	seen class    // integer encodings found

	ignoreExts bool // exts is not needed, which saves an allocation
}

var errEmpty = errors.New("the input is empty")

// scan checks src and collects its extension bodies.
func (s *scanner) scan(src []byte) error {
	s.src, s.off, s.exts, s.seen = src, 0, s.exts[:0], 0
	if len(src) == 0 {
		return errEmpty
	}
	if err := s.values(1, 0); err != nil {
		return err
	}
	if s.off < len(src) {
		return fmt.Errorf("the value ends at byte %d, followed by %d trailing bytes", s.off, len(src)-s.off)
	}
	return nil
}

// values consumes n values, including nested ones.
func (s *scanner) values(n, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("the MessagePack value at byte %d is nested deeper than %d levels", s.off, maxDepth)
	}
	for ; n > 0; n-- {
		if s.off >= len(s.src) {
			return fmt.Errorf("input is truncated after %d bytes: expected %d more values", len(s.src), n)
		}
		start := s.off
		c := codes[s.src[start]]
		size := c.size
		if len(s.src)-start < int(size) {
			return s.truncatedError(start, int(size))
		}
		s.off += int(size)
		switch c.kind {
		case kindFixed:
			if s.seen |= c.class; c.class == class64 && s.src[start+1] >= 0x80 {
				s.seen |= classHuge
			}
		case kindInvalid:
			return fmt.Errorf("byte %d: 0x%02x is not a valid MessagePack type", start, s.src[start])
		case kindString, kindExt:
			if err := s.body(start, c); err != nil {
				return err
			}
		default:
			count := s.length(start, c)
			if c.kind == kindMap {
				count *= 2
			}
			if count > len(s.src)-s.off {
				return fmt.Errorf("truncated MessagePack at byte %d: type 0x%02x declares %d values, but only %d bytes follow",
					start, s.src[start], count, len(s.src)-s.off)
			}
			if err := s.values(count, depth+1); err != nil {
				return err
			}
		}
	}
	return nil
}

// body consumes the payload of a string, binary or extension value. Its header begins at start and is already consumed.
func (s *scanner) body(start int, c code) error {
	n := s.length(start, c)
	if n > len(s.src)-s.off {
		return s.truncatedError(start, s.off-start+n)
	}
	if c.kind == kindExt && !s.ignoreExts {
		s.exts = append(s.exts, extent{s.off, s.off + n})
	}
	s.off += n
	return nil
}

// length reads the length in the header that begins at start.
func (s *scanner) length(start int, c code) int {
	switch b := s.src[start+1:]; c.width {
	case 1:
		return int(b[0])
	case 2:
		return int(binary.BigEndian.Uint16(b))
	case 4:
		// Clamp for 32-bit platforms, leaving room to double the length of a map. The clamped length still exceeds any
		// input.
		return int(min(uint64(binary.BigEndian.Uint32(b)), math.MaxInt/2))
	}
	return int(c.fixed)
}

func (s *scanner) truncatedError(start, want int) error {
	return fmt.Errorf("truncated MessagePack at byte %d: type 0x%02x needs %d bytes, but %d are left",
		start, s.src[start], want, len(s.src)-start)
}

// code describes the layout of values that start with a given type byte.
type code struct {
	kind  kind
	size  uint8 // header size, or total size for kindFixed
	width uint8 // size of the length field after the type byte
	fixed uint8 // the length, if it is in the first byte
	class class // integer class; zero if the value fits every integer type
}

type kind uint8

const (
	kindInvalid kind = iota
	kindFixed
	kindString // strings and binaries
	kindExt
	kindArray
	kindMap
)

// codes maps each MessagePack type byte to its layout.
var codes = func() (t [256]code) {
	for i := range 256 {
		switch {
		case i < 0x80 || i >= 0xe0: // small integers
			t[i] = code{kind: kindFixed, size: 1}
		case i < 0x90:
			t[i] = code{kind: kindMap, size: 1, fixed: uint8(i & 0x0f)}
		case i < 0xa0:
			t[i] = code{kind: kindArray, size: 1, fixed: uint8(i & 0x0f)}
		case i < 0xc0:
			t[i] = code{kind: kindString, size: 1, fixed: uint8(i & 0x1f)}
		}
	}
	for first, sizes := range map[int][]uint8{
		0xc0: {1},          // nil
		0xc2: {1, 1},       // false, true
		0xca: {5, 9},       // floats
		0xcc: {2, 3, 5, 9}, // unsigned integers
		0xd0: {2, 3, 5, 9}, // signed integers
	} {
		for i, size := range sizes {
			t[first+i] = code{kind: kindFixed, size: size}
		}
	}
	for i, width := range []uint8{1, 2, 4} {
		t[0xc4+i] = code{kind: kindString, size: 1 + width, width: width} // binaries
		t[0xc7+i] = code{kind: kindExt, size: 2 + width, width: width}
		t[0xd9+i] = code{kind: kindString, size: 1 + width, width: width}
	}
	for i := range 5 {
		t[0xd4+i] = code{kind: kindExt, size: 2, fixed: 1 << i}
	}
	for i, width := range []uint8{2, 4} {
		t[0xdc+i] = code{kind: kindArray, size: 1 + width, width: width}
		t[0xde+i] = code{kind: kindMap, size: 1 + width, width: width}
	}
	for i := 0xe0; i <= 0xff; i++ {
		t[i].class = classBelow0
	}
	for i := range 4 {
		t[0xcc+i].class, t[0xd0+i].class = class8<<i, classInt8<<i
	}
	return t
}()
