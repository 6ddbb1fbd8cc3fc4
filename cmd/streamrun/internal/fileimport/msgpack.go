package fileimport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// msgpackRows reads consecutive MessagePack values.
type msgpackRows struct {
	in     recorder
	d      *msgpack.Decoder
	n      int
	values int // in the current row
}

func openMsgpack(r io.Reader) *msgpackRows {
	p := &msgpackRows{in: recorder{in: bufio.NewReader(r)}}
	p.d = msgpack.NewDecoder(&p.in)
	return p
}

func (p *msgpackRows) next() (row, error) {
	p.in.bytes, p.values = nil, 0
	p.n++
	err := p.skip(0)
	raw := p.in.bytes
	var value any
	switch {
	case err == nil:
		err = msgpack.Unmarshal(raw, &value)
	case errors.As(err, new(*limitError)):
		return row{}, fmt.Errorf("value %d: %w", p.n, err)
	case errors.Is(err, io.EOF) && len(raw) == 0:
		return row{}, io.EOF
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return row{}, fmt.Errorf("value %d: invalid or truncated MessagePack: %w", p.n, err)
	}
	if m, ok := value.(map[string]any); ok {
		o := object{}
		for name, v := range m {
			o = append(o, member{name, v})
		}
		slices.SortFunc(o, func(a, b member) int { return strings.Compare(a.name, b.name) })
		value = o
	}
	return row{line: p.n, value: value, raw: raw}, nil
}

// skip reads one value within depth others. Unlike the decoder's own Skip, it applies the limits of a row.
func (p *msgpackRows) skip(depth int) error {
	c, err := p.d.PeekCode()
	if err != nil {
		return err
	}
	if p.values++; p.values > maxValues {
		return errTooManyValues
	}
	var length int
	isMap := msgpcode.IsFixedMap(c) || c == msgpcode.Map16 || c == msgpcode.Map32
	switch {
	case isMap:
		length, err = p.d.DecodeMapLen()
		length *= 2
	case msgpcode.IsFixedArray(c), c == msgpcode.Array16, c == msgpcode.Array32:
		length, err = p.d.DecodeArrayLen()
	case msgpcode.IsString(c), msgpcode.IsBin(c):
		return p.skipBytes(p.d.DecodeBytesLen())
	case msgpcode.IsExt(c):
		_, length, err = p.d.DecodeExtHeader()
		return p.skipBytes(length, err)
	default:
		return p.d.Skip()
	}
	if depth == maxDepth {
		return errTooDeep
	}
	for i := 0; i < length && err == nil; i++ {
		err = p.skip(depth + 1)
	}
	return err
}

func (p *msgpackRows) skipBytes(length int, err error) error {
	if err == nil {
		_, err = io.CopyN(io.Discard, &p.in, int64(length))
	}
	return err
}

// A recorder keeps the bytes that were read. It is an io.ByteScanner, so the decoder does not read ahead.
type recorder struct {
	in    *bufio.Reader
	bytes []byte
}

func (r *recorder) Read(b []byte) (int, error) {
	n, err := r.in.Read(b)
	r.bytes = append(r.bytes, b[:n]...)
	return n, err
}

// ReadByte implements io.ByteScanner.
func (r *recorder) ReadByte() (byte, error) {
	c, err := r.in.ReadByte()
	if err == nil {
		r.bytes = append(r.bytes, c)
	}
	return c, err
}

// UnreadByte implements io.ByteScanner.
func (r *recorder) UnreadByte() error {
	err := r.in.UnreadByte()
	if err == nil {
		r.bytes = r.bytes[:len(r.bytes)-1]
	}
	return err
}
