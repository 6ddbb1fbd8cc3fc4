package packed

import (
	"bytes"

	"github.com/weirstream/weir/internal/store/rowcodec"
)

// A headerDict replaces recurring header sets with a one-byte ID. Headers are often larger than the rest of a row.
type headerDict struct {
	blocks     [][]byte        // encoded header sets, by ID
	ids        map[string]byte // inverse of blocks
	latest     int             // most recently used ID
	candidate  []byte          // most recent header set without an ID
	compressed []byte          // scratch
	expanded   []byte          // scratch
}

// hasHeaderID is a row flag that only packed rows have: an ID replaces the headers.
const hasHeaderID = 1 << 7

const (
	maxDictEntries    = 256
	maxDictEntryBytes = 256
)

// compress replaces the headers of row with their ID, if they have one. A header set gets an ID when it occurs twice in
// succession. The result is valid until the next call.
func (c *headerDict) compress(row []byte) []byte {
	if len(row) < 2 || row[1]&rowcodec.HasHeaders == 0 || row[1]&rowcodec.HasLast != 0 {
		return row
	}
	d := rowcodec.Decoder{Rest: row[2:]}
	d.Varint() // skip the timestamp
	at := len(row) - len(d.Rest)
	n, size := c.lookup(d)
	if size == 0 {
		return row
	}
	c.compressed = append(append(append(c.compressed[:0], row[:at]...), byte(n)), row[at+size:]...)
	c.compressed[1] |= hasHeaderID
	return c.compressed
}

// lookup returns the ID and encoded size of the headers at the start of d. The size is 0 if they have no ID.
func (c *headerDict) lookup(d rowcodec.Decoder) (n, size int) {
	// Encoded headers are self-delimiting, so a prefix match is an exact match.
	if c.latest < len(c.blocks) && bytes.HasPrefix(d.Rest, c.blocks[c.latest]) {
		return c.latest, len(c.blocks[c.latest])
	}
	from := d.Rest
	if d.SkipHeaders(); d.Err != nil {
		return 0, 0
	}
	block := from[:len(from)-len(d.Rest)]
	known, ok := c.ids[string(block)]
	switch {
	case ok:
		c.latest = int(known)
	case len(c.blocks) == maxDictEntries || len(block) > maxDictEntryBytes:
		return 0, 0
	case !bytes.Equal(block, c.candidate):
		c.candidate = append(c.candidate[:0], block...)
		return 0, 0
	default:
		if c.ids == nil {
			c.ids = map[string]byte{}
		}
		c.latest = len(c.blocks)
		c.blocks = append(c.blocks, bytes.Clone(block))
		c.ids[string(block)] = byte(c.latest)
	}
	return c.latest, len(block)
}

// expand reverses compress. The result is valid until the next call.
func (c *headerDict) expand(row []byte) []byte {
	if len(row) < 2 || row[1]&hasHeaderID == 0 {
		return row
	}
	d := rowcodec.Decoder{Rest: row[2:]}
	d.Varint()
	at := len(row) - len(d.Rest)
	c.expanded = append(append(append(c.expanded[:0], row[:at]...), c.blocks[row[at]]...), row[at+1:]...)
	c.expanded[1] &^= hasHeaderID
	return c.expanded
}
