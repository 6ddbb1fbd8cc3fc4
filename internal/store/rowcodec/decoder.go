// Package rowcodec defines the binary format of a row, which is the same in changelogs and in Pebble:
//
//	version | flags | varint time | [varint last-start] | [varint shown-start] | [headers] | value
package rowcodec

import (
	"encoding/binary"
	"fmt"
)

// Version is the first byte of an encoded row.
const Version = 1

// The flags of an encoded row.
const (
	HasLast    = 1 << iota // session row: the session end follows
	HasHeaders             // record headers follow
	HasShown               // the session end that was last emitted follows
	IsMarker               // marker of a key's last closed session; has no value
	IsSlice                // slice of overlapping windows; see state.Slices
	allFlags   = HasLast | HasHeaders | HasShown | IsMarker | IsSlice
)

// A Decoder reads fields from Rest, the remaining input, and keeps the first error in Err. Reads past the end return
// zero values.
type Decoder struct {
	Rest []byte
	Err  error
}

// Begin reads and validates the version and flags of a row, and returns the flags.
func (d *Decoder) Begin() byte {
	version, flags := d.Byte(), d.Byte()
	if d.Err == nil && (version != Version || flags&^allFlags != 0) {
		d.Err = fmt.Errorf("unsupported row version %d or flags %#x: written by a newer version of Weir", version, flags)
	}
	return flags
}

func (d *Decoder) truncated() {
	if d.Err == nil {
		d.Err = fmt.Errorf("the encoded state row is truncated")
	}
	d.Rest = nil
}

// Byte reads one byte.
func (d *Decoder) Byte() byte {
	if b := d.Take(1); len(b) == 1 {
		return b[0]
	}
	return 0
}

// Take reads n bytes. The result aliases the input.
func (d *Decoder) Take(n int64) []byte {
	if n < 0 || n > int64(len(d.Rest)) {
		d.truncated()
		return nil
	}
	b := d.Rest[:n]
	d.Rest = d.Rest[n:]
	return b
}

// Varint reads a signed varint.
func (d *Decoder) Varint() int64 {
	v, n := binary.Varint(d.Rest)
	if n <= 0 {
		d.truncated()
		return 0
	}
	d.Rest = d.Rest[n:]
	return v
}

// Uvarint reads an unsigned varint.
func (d *Decoder) Uvarint() uint64 {
	v, n := binary.Uvarint(d.Rest)
	if n <= 0 {
		d.truncated()
		return 0
	}
	d.Rest = d.Rest[n:]
	return v
}
