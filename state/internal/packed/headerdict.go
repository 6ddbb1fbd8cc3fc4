package state

import "bytes"

// commonHeaders are headers that many rows of a store have. Where rows are packed, one byte stands for all of a row's headers,
// which often take more than the rest of it.
type commonHeaders struct {
	blocks  [][]byte        // encoded headers, by number
	numbers map[string]byte // leads to them
	latest  int             // the number that was used last
	once    []byte          // what came last, if it has no number
	cut     []byte          // scratch
	full    []byte          // scratch
}

// isShort is a flag of rows in memory: a number stands for their headers.
const isShort = 1 << 7

const (
	mostCommon = 256 // headers, in all
	mostShared = 256 // bytes of those of a row
)

// short returns a row with a number for its headers, if they have one. They get it when two rows in a row have them. The result
// is good until the next call.
func (c *commonHeaders) short(row []byte) []byte {
	if len(row) < 2 || row[1]&hasHeaders == 0 || row[1]&hasLast != 0 {
		return row
	}
	d := decoder{b: row[2:]}
	d.varint() // its time
	at := len(row) - len(d.b)
	n, size := c.number(d)
	if size == 0 {
		return row
	}
	c.cut = append(append(append(c.cut[:0], row[:at]...), byte(n)), row[at+size:]...)
	c.cut[1] |= isShort
	return c.cut
}

// number returns the number of the headers that are next, and how many bytes they take; zero if they have none.
func (c *commonHeaders) number(d decoder) (n, size int) {
	// Encoded headers say where they end: if those are next, nothing but them is.
	if c.latest < len(c.blocks) && bytes.HasPrefix(d.b, c.blocks[c.latest]) {
		return c.latest, len(c.blocks[c.latest])
	}
	from := d.b
	if d.skipHeaders(); d.err != nil {
		return 0, 0
	}
	block := from[:len(from)-len(d.b)]
	known, ok := c.numbers[string(block)]
	switch {
	case ok:
		c.latest = int(known)
	case len(c.blocks) == mostCommon || len(block) > mostShared:
		return 0, 0
	case !bytes.Equal(block, c.once):
		c.once = append(c.once[:0], block...)
		return 0, 0
	default:
		if c.numbers == nil {
			c.numbers = map[string]byte{}
		}
		c.latest = len(c.blocks)
		c.blocks = append(c.blocks, bytes.Clone(block))
		c.numbers[string(block)] = byte(c.latest)
	}
	return c.latest, len(block)
}

// whole returns a row as it was before short, good until the next call.
func (c *commonHeaders) whole(row []byte) []byte {
	if len(row) < 2 || row[1]&isShort == 0 {
		return row
	}
	d := decoder{b: row[2:]}
	d.varint()
	at := len(row) - len(d.b)
	c.full = append(append(append(c.full[:0], row[:at]...), c.blocks[row[at]]...), row[at+1:]...)
	c.full[1] &^= isShort
	return c.full
}
