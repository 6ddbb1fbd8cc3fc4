package fileimport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5"
)

// maxLineBytes limits the size of one input record.
const maxLineBytes = 64 << 20

// A lineReader reads lines and strips their terminators.
type lineReader struct {
	in   *bufio.Reader
	line int
	buf  []byte
}

// read returns the next line, which is valid until the next call.
func (l *lineReader) read() ([]byte, error) {
	l.buf = l.buf[:0]
	l.line++
	for {
		part, err := l.in.ReadSlice('\n')
		l.buf = append(l.buf, part...)
		switch {
		case len(l.buf) > maxLineBytes:
			return nil, fmt.Errorf("line %d exceeds the record size limit of %d MB", l.line, maxLineBytes>>20)
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err != nil && (!errors.Is(err, io.EOF) || len(l.buf) == 0):
			return nil, err
		}
		end := len(l.buf)
		if end > 0 && l.buf[end-1] == '\n' {
			end--
		}
		if end > 0 && l.buf[end-1] == '\r' {
			end--
		}
		return l.buf[:end], nil
	}
}

// textLines yields each line as a row, including empty lines.
type textLines struct{ lineReader }

func (t *textLines) next() (row, error) {
	line, err := t.read()
	return row{line: t.line, value: string(line)}, err
}

// msgpackRows reads consecutive MessagePack values.
type msgpackRows struct {
	d *msgpack.Decoder
	n int
}

func (p *msgpackRows) next() (row, error) {
	raw, err := p.d.DecodeRaw()
	if errors.Is(err, io.EOF) {
		return row{}, io.EOF
	}
	p.n++
	var value any
	if err == nil {
		err = msgpack.Unmarshal(raw, &value)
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
