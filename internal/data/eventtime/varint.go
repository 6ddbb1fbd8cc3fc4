package eventtime

import "encoding/binary"

// reader consumes numbers from b. After a malformed number, bad is set and all reads return zero.
type reader struct {
	b   []byte
	bad bool
}

// uvarint reads a number in its shortest form.
func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if r.bad || n <= 0 || n > 1 && r.b[n-1] == 0 {
		r.bad = true
		return 0
	}
	r.b = r.b[n:]
	return v
}

// zigzag maps numbers close to zero, of either sign, to small ones. It is the mapping of binary.AppendVarint.
func zigzag(v int64) uint64 {
	return uint64(v)<<1 ^ uint64(v>>63)
}

// unzigzag undoes zigzag.
func unzigzag(u uint64) int64 {
	return int64(u>>1) ^ -int64(u&1)
}
