// Package keys provides helpers for row keys: order-preserving encoding, sorting, arena allocation and a Bloom filter.
package keys

import "encoding/binary"

// EncodeTime encodes a timestamp as eight bytes that sort chronologically.
func EncodeTime(ms int64) string {
	var b [8]byte
	return string(AppendTime(b[:0], ms))
}

// AppendTime appends the result of EncodeTime to dst.
func AppendTime(dst []byte, ms int64) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(ms)^1<<63)
}

// DecodeTime decodes the timestamp at the start of s. Input shorter than eight bytes, which no store writes, is padded
// with zeros.
func DecodeTime[S string | []byte](s S) int64 {
	var b [8]byte
	copy(b[:], s)
	return int64(binary.BigEndian.Uint64(b[:]) ^ 1<<63)
}

// PrefixEnd returns the smallest string greater than all strings with prefix s, or "" if there is none.
func PrefixEnd(s string) string {
	b := []byte(s)
	for n := len(b); n > 0; n-- {
		if b[n-1]++; b[n-1] != 0 {
			return string(b[:n])
		}
	}
	return ""
}
