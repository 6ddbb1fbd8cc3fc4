package flow

import "encoding/binary"

// A Reader takes apart what was appended piece by piece. What is missing reads as zero, and is noted.
type Reader struct {
	Rest  []byte
	Short bool // something was missing, or was no number
}

// Byte takes one byte.
func (r *Reader) Byte() byte {
	if len(r.Rest) == 0 {
		r.Short = true
		return 0
	}
	b := r.Rest[0]
	r.Rest = r.Rest[1:]
	return b
}

// Varint takes a number.
func (r *Reader) Varint() int64 {
	v, size := binary.Varint(r.Rest)
	r.skip(size)
	return v
}

// Uvarint takes a number without a sign.
func (r *Reader) Uvarint() uint64 {
	v, size := binary.Uvarint(r.Rest)
	r.skip(size)
	return v
}

// Bytes takes bytes that their length stands before.
func (r *Reader) Bytes() []byte {
	n := r.Uvarint()
	if r.Short || n > uint64(len(r.Rest)) {
		r.skip(0)
		return nil
	}
	b := r.Rest[:n]
	r.Rest = r.Rest[n:]
	return b
}

func (r *Reader) skip(size int) {
	if size <= 0 {
		r.Short, size = true, len(r.Rest)
	}
	r.Rest = r.Rest[size:]
}
