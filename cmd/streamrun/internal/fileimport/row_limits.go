package fileimport

import (
	"errors"
	"fmt"
	"io"
	"runtime/debug"
)

// The limits of one row, in every format. A parsed value takes about fifty times the two bytes that it can have in a file.
const (
	maxRowBytes = 64 << 20
	maxValues   = 1_000_000
	maxDepth    = 10_000 // as in package jsontext
	maxColumns  = 16_384 // of a delimited file; as in Excel
)

// A limitError says which limit a row exceeds. The reader of the format adds the position.
type limitError struct{ text string }

func (e *limitError) Error() string { return e.text }

const oneRecordEach = "; each record needs a line or a top-level value of its own, so check the file's format"

var (
	errRowTooLarge = &limitError{
		fmt.Sprintf("the record exceeds the size limit of %d MiB%s, and that its quotes are closed", maxRowBytes>>20, oneRecordEach),
	}
	errTooManyValues  = &limitError{fmt.Sprintf("the record has more than %d values%s", maxValues, oneRecordEach)}
	errTooDeep        = &limitError{fmt.Sprintf("the record is nested more than %d levels deep; check the file's format", maxDepth)}
	errTooManyColumns = &limitError{fmt.Sprintf("the record has more than %d columns; check the file's line breaks", maxColumns)}
)

// atLine adds a line number to a limitError, and returns other errors unchanged.
func atLine(line int, err error) error {
	if exceeded, ok := errors.AsType[*limitError](err); ok {
		return fmt.Errorf("line %d: %w", line, exceeded)
	}
	return err
}

// A rowLimiter fails once a row has taken more than maxRowBytes of its input, whichever parser reads it.
type rowLimiter struct {
	in   io.Reader
	read int // since startRow
}

const (
	// readAheadBytes is more than the buffers between a rowLimiter and a parser hold. They blur the limit by as much.
	readAheadBytes = 256 << 10

	// collectEvery is the number of bytes of one row after which the smaller buffers that the parser has outgrown are freed. Together, they
	// take four times the row's size.
	collectEvery = 4 << 20
)

func (l *rowLimiter) startRow() { l.read = 0 }

func (l *rowLimiter) Read(b []byte) (int, error) {
	if l.read > maxRowBytes+readAheadBytes {
		return 0, errRowTooLarge
	}
	n, err := l.in.Read(b[:min(len(b), headSize)])
	before := l.read
	if l.read += n; l.read/collectEvery > before/collectEvery {
		debug.FreeOSMemory()
	}
	return n, err
}

// A columnLimiter fails once a row of a delimited file has more than maxColumns. Package csv would first take 40 bytes for each.
type columnLimiter struct {
	in        io.Reader
	separator string
	line      int // of the next byte
	rowLine   int // on which the current row begins

	isQuoted   bool
	matched    int // bytes of the separator
	separators int // in the current row
}

func (l *columnLimiter) Read(b []byte) (int, error) {
	if l.separators >= maxColumns {
		return 0, atLine(l.rowLine, errTooManyColumns)
	}
	n, err := l.in.Read(b)
	for i, c := range b[:n] {
		if l.observe(c); l.separators >= maxColumns {
			return i, atLine(l.rowLine, errTooManyColumns)
		}
	}
	return n, atLine(l.rowLine, err)
}

func (l *columnLimiter) observe(c byte) {
	if c != l.separator[l.matched] {
		l.matched = 0
	}
	switch {
	case c == '"':
		l.isQuoted = !l.isQuoted
	case c == '\n':
		if l.line++; !l.isQuoted {
			l.rowLine, l.separators = l.line, 0
		}
	case c == l.separator[l.matched] && !l.isQuoted:
		if l.matched++; l.matched == len(l.separator) {
			l.matched = 0
			l.separators++
		}
	}
}
