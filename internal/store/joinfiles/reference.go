package joinfiles

import (
	"encoding/binary"
	"errors"
)

// AppendReference appends the location of the row that Next returned last. It is valid until the row expires.
func (c *Cursor) AppendReference(dst []byte) []byte {
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(dst, uint64(c.last.address)), c.last.length)
}

// Resolve returns a copy of the value that a reference points to. It leaves a cursor valid, and may be called between Append and Flush.
func (l *Log) Resolve(reference []byte) ([]byte, error) {
	at := location{int64(binary.LittleEndian.Uint64(reference)), binary.LittleEndian.Uint32(reference[8:])}
	g := l.rows.find(at.address)
	if g == nil {
		return nil, errors.New("internal error: a join has matched a buffered record whose file has already expired; " +
			"report this as a bug in Weir")
	}
	_, value, err := new(window).row(g, at, 0)
	return value, err
}
