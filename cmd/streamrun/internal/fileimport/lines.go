package fileimport

import (
	"bufio"
	"errors"
	"io"
)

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
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err != nil && (!errors.Is(err, io.EOF) || len(l.buf) == 0):
			return nil, atLine(l.line, err)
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
