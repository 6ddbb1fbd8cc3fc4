package serde

import (
	"errors"
	"io"
	"math"
)

// scannedReader feeds validated input to the MessagePack decoder.
//
// If the decoder expects a map and finds an extension, it parses the extension's body as the map, although the scanner
// has not validated it. The decoder reads type bytes with ReadByte and extension bodies with Read, so rejecting
// ReadByte inside a body closes this hole.
type scannedReader struct {
	src  []byte
	off  int
	exts []extent // remaining extension bodies
	next int      // where the first of exts begins
}

var errInsideExt = errors.New("the input has a MessagePack extension where the Go type expects another value, such as a map; " +
	"check that the producer writes this type; if the extension is expected, " +
	"the decoder that you registered with RegisterExtDecoder must read its body with ReadFull")

func (r *scannedReader) reset(src []byte, exts []extent) {
	r.src, r.off, r.exts = src, 0, exts
	r.setNext()
}

func (r *scannedReader) setNext() {
	r.next = math.MaxInt
	if len(r.exts) > 0 {
		r.next = r.exts[0].from
	}
}

// Read implements io.Reader.
func (r *scannedReader) Read(p []byte) (int, error) {
	if r.off >= len(r.src) && len(p) > 0 {
		return 0, io.EOF
	}
	n := copy(p, r.src[r.off:])
	r.off += n
	return n, nil
}

// ReadByte implements io.ByteReader.
func (r *scannedReader) ReadByte() (byte, error) {
	if r.off >= len(r.src) {
		return 0, io.EOF
	}
	if r.off >= r.next {
		for len(r.exts) > 0 && r.off >= r.exts[0].to {
			r.exts = r.exts[1:]
		}
		if r.setNext(); r.off >= r.next {
			return 0, errInsideExt
		}
	}
	r.off++
	return r.src[r.off-1], nil
}

// UnreadByte implements io.ByteScanner.
func (r *scannedReader) UnreadByte() error {
	if r.off == 0 {
		return io.ErrNoProgress
	}
	r.off--
	return nil
}
