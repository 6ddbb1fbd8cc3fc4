package flow

import "encoding/binary"

// A Reader decodes binary fields from a byte slice. Reading a truncated or malformed field returns zero and sets Short.
type Reader struct {
	Rest  []byte
	Short bool // the input was truncated or malformed
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.Rest) == 0 {
		r.Short = true
		return 0
	}
	b := r.Rest[0]
	r.Rest = r.Rest[1:]
	return b
}

// Varint reads a signed varint.
func (r *Reader) Varint() int64 {
	v, size := binary.Varint(r.Rest)
	r.skip(size)
	return v
}

// Uvarint reads an unsigned varint.
func (r *Reader) Uvarint() uint64 {
	v, size := binary.Uvarint(r.Rest)
	r.skip(size)
	return v
}

// Bytes reads a length-prefixed byte slice.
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
