// Package rowcodec defines the binary format of a row, which is the same in changelogs and in Pebble:
//
//	version | flags | varint time | [varint last-start] | [varint shown-start] | [headers] | value
package rowcodec

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/varint"
)

// Version is the first byte of an encoded row.
const Version = 1

// The flags of an encoded row.
const (
	HasLast    = 1 << iota // session row: the session end follows
	HasHeaders             // record headers follow
	HasShown               // the session end that was last emitted follows
	IsMarker               // marker of a key's last closed session; has no value
	IsSlice                // slice of overlapping windows; see store.Slices
	allFlags   = HasLast | HasHeaders | HasShown | IsMarker | IsSlice
)

// A Decoder reads the fields of a row.
type Decoder struct{ varint.Reader }

// Begin reads and validates the version and flags of a row, and returns the flags.
func (d *Decoder) Begin() byte {
	version, flags := d.Byte(), d.Byte()
	if d.Err == nil && (version != Version || flags&^allFlags != 0) {
		d.Err = fmt.Errorf("unsupported row version %d or flags %#x: written by a newer version of Weir", version, flags)
	}
	return flags
}
