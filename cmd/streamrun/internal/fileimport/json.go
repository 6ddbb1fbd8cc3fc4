package fileimport

import (
	"bufio"
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/weirstream/weir/internal/job/describe"
)

// openJSON returns a reader for JSON Lines, a sequence of multi-line values, or a single array of records, whichever
// the input contains.
func openJSON(text io.Reader, scan *scanner, shape *describe.Shape, notify func(string, ...any)) (rowReader, error) {
	in := bufio.NewReaderSize(text, headSize)
	above := 0
	for { // skip leading whitespace
		c, err := in.ReadByte()
		if errors.Is(err, io.EOF) {
			return &jsonLines{lineReader: lineReader{in: in}}, nil
		}
		if err != nil {
			return nil, atLine(above+1, err)
		}
		if c == '\n' {
			above++
		}
		if !isSpace(c) {
			break
		}
	}
	if err := in.UnreadByte(); err != nil {
		return nil, err
	}
	head, _ := in.Peek(headSize)
	first, rest, _ := bytes.Cut(head, []byte("\n"))
	if strings.IndexByte(`{["-0123456789tfn`, head[0]) < 0 {
		return nil, fmt.Errorf("line %d: %q is not valid JSON", above+1, first[:min(len(first), 40)])
	}
	mayBeList := shape != nil && shape.Kind == describe.List
	if jsontext.Value(first).IsValid(lenient...) && (head[0] != '[' || len(bytes.TrimSpace(rest)) > 0 || mayBeList) {
		return &jsonLines{lineReader: lineReader{in: in, line: above}, rowDecoder: rowDecoder{scan: scan}}, nil
	}
	v := &jsonValues{in: &lineCounter{Reader: in, line: above + 1}, isArray: head[0] == '[', rowDecoder: rowDecoder{scan: scan}}
	v.values = jsontext.NewDecoder(v.in, lenient...)
	if v.isArray {
		notify("the file is a JSON array; loading each element as a record")
		if _, err := v.values.ReadToken(); err != nil {
			return nil, v.withLine(err)
		}
	}
	return v, nil
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

// lenient matches the behavior of encoding/json, which jobs use for decoding.
var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// jsonLines reads one value per line. Invalid lines are loaded unchanged, so that users can test the job's error
// handling.
type jsonLines struct {
	lineReader
	rowDecoder
}

// rowDecoder converts JSON values to rows. scan is non-nil if values can be passed through without re-encoding.
type rowDecoder struct {
	parser
	scan *scanner
	n    int
}

// tryFastPath extracts only the key and timestamp if the value needs no coercion. The first row is always parsed in
// full, because error messages list its columns.
func (j *rowDecoder) tryFastPath(r *row) (ok bool) {
	if j.n++; j.n > 1 && j.scan != nil {
		r.value, r.passThrough = j.scan.scan(r.raw)
	}
	return r.passThrough
}

func (j *jsonLines) next() (row, error) {
	for {
		line, err := j.read()
		if err != nil {
			return row{}, err
		}
		if line = bytes.TrimSpace(line); len(line) == 0 {
			continue
		}
		r := row{line: j.line, raw: bytes.Clone(line)}
		if j.tryFastPath(&r) {
			return r, nil
		}
		if r.value, err = j.parse(r.raw); errors.Is(err, errTooManyValues) {
			return row{}, atLine(r.line, err)
		} else if err != nil {
			r.value, r.parseErr = nil, fmt.Errorf("invalid JSON: %w", cause(err))
		}
		return r, nil
	}
}

// jsonValues reads consecutive JSON values or the elements of an array.
type jsonValues struct {
	in      *lineCounter
	values  *jsontext.Decoder
	isArray bool
	rowDecoder
}

func (j *jsonValues) next() (row, error) {
	if j.isArray && j.values.PeekKind() == ']' {
		if _, err := j.values.ReadToken(); err != nil {
			return row{}, j.withLine(err)
		}
		if _, err := j.values.ReadToken(); !errors.Is(err, io.EOF) {
			return row{}, fmt.Errorf("line %d: unexpected data after the JSON array", j.lineAt(j.values.InputOffset()))
		}
		return row{}, io.EOF
	}
	raw, err := j.values.ReadValue()
	if err != nil {
		return row{}, j.withLine(err)
	}
	r := row{line: j.lineAt(j.values.InputOffset()) - bytes.Count(raw, newline), raw: bytes.Clone(raw)}
	if !j.tryFastPath(&r) {
		r.value, err = j.parse(r.raw)
	}
	return r, atLine(r.line, err)
}

func (j *jsonValues) withLine(err error) error {
	var s *jsontext.SyntacticError
	var e *charsetError
	switch {
	case errors.As(err, &e):
		return e
	case errors.As(err, new(*limitError)):
		unread := j.values.UnreadBuffer()
		return atLine(j.in.line-bytes.Count(bytes.TrimLeft(unread, ", \t\r\n"), newline), err)
	case errors.As(err, &s):
		return fmt.Errorf("line %d: invalid JSON: %w", j.lineAt(s.ByteOffset), cause(err))
	case errors.Is(err, io.EOF) && j.isArray:
		return fmt.Errorf("line %d: unterminated JSON array; the file may be truncated", j.lineAt(j.values.InputOffset()))
	}
	return err
}

// cause strips the position from a JSON syntax error.
func cause(err error) error {
	var s *jsontext.SyntacticError
	if errors.As(err, &s) && s.Err != nil {
		return s.Err
	}
	return err
}

var newline = []byte{'\n'}

// A lineCounter counts the lines that were read.
type lineCounter struct {
	io.Reader
	line int // of the next byte
}

func (l *lineCounter) Read(b []byte) (int, error) {
	n, err := l.Reader.Read(b)
	l.line += bytes.Count(b[:n], newline)
	return n, err
}

// lineAt returns the line number of an offset that the decoder has not passed.
func (j *jsonValues) lineAt(offset int64) int {
	unread := j.values.UnreadBuffer()
	ahead := min(max(offset-j.values.InputOffset(), 0), int64(len(unread)))
	return j.in.line - bytes.Count(unread[ahead:], newline)
}

// A parser decodes JSON into row values, preserving member order.
type parser struct {
	d     *jsontext.Decoder
	in    bytes.Buffer
	count int // of the values so far
}

func (p *parser) reset(raw []byte) {
	p.count = 0
	p.in = *bytes.NewBuffer(raw) // the decoder reads in place
	if p.d == nil {
		p.d = jsontext.NewDecoder(&p.in, lenient...)
	}
	p.d.Reset(&p.in, lenient...)
}

func (p *parser) parse(raw []byte) (any, error) {
	p.reset(raw)
	v, err := p.value()
	if err == nil {
		if _, more := p.d.ReadToken(); !errors.Is(more, io.EOF) {
			err = errors.New("unexpected data after the JSON value")
		}
	}
	return v, err
}

func (p *parser) value() (any, error) {
	if p.count++; p.count > maxValues {
		return nil, errTooManyValues
	}
	switch p.d.PeekKind() {
	case '{':
		return p.object()
	case '[':
		list := []any{}
		_, err := p.d.ReadToken()
		for err == nil && p.d.PeekKind() != ']' {
			var v any
			v, err = p.value()
			list = append(list, v)
		}
		if err == nil {
			_, err = p.d.ReadToken()
		}
		return list, err
	case '0':
		raw, err := p.d.ReadValue()
		return json.Number(raw), err
	}
	t, err := p.d.ReadToken()
	if err != nil {
		return nil, err
	}
	switch t.Kind() {
	case '"':
		return t.String(), nil
	case 't', 'f':
		return t.Bool(), nil
	}
	return nil, nil
}

func (p *parser) object() (any, error) {
	o := object{}
	_, err := p.d.ReadToken()
	for err == nil && p.d.PeekKind() != '}' {
		var name jsontext.Token
		if name, err = p.d.ReadToken(); err != nil {
			break
		}
		p.count++
		m := member{name: name.String()}
		m.value, err = p.value()
		o = append(o, m)
	}
	if err == nil {
		_, err = p.d.ReadToken()
	}
	return o, err
}
