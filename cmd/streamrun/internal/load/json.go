package load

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

// openJSON finds out whether each line is a record, or records go over several
// lines, or all are in one array.
func openJSON(text io.Reader, scan *scanner, takes *describe.Shape, say func(string, ...any)) (rows, error) {
	in := bufio.NewReaderSize(text, headSize)
	above := 0
	for { // blank lines
		c, err := in.ReadByte()
		if errors.Is(err, io.EOF) {
			return &jsonLines{lineReader: lineReader{in: in}}, nil
		}
		if err != nil {
			return nil, err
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
		return nil, fmt.Errorf("line %d: %q is no JSON", above+1, first[:min(len(first), 40)])
	}
	mayBeList := takes != nil && takes.Kind == describe.List
	if jsontext.Value(first).IsValid(lenient...) && (head[0] != '[' || len(bytes.TrimSpace(rest)) > 0 || mayBeList) {
		return &jsonLines{lineReader: lineReader{in: in, line: above}, reading: reading{scan: scan}}, nil
	}
	v := &jsonValues{in: &lineCounter{Reader: in, line: above + 1}, isArray: head[0] == '[', reading: reading{scan: scan}}
	v.values = jsontext.NewDecoder(v.in, lenient...)
	if v.isArray {
		say("it is one JSON array, and what is in it are the records")
		if _, err := v.values.ReadToken(); err != nil {
			return nil, v.located(err)
		}
	}
	return v, nil
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

// lenient are the rules by which package encoding/json reads, and so jobs do.
var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// jsonLines reads a value from each line. A line that is none is loaded as it is:
// what the job does about it may be what one wants to see.
type jsonLines struct {
	lineReader
	reading
}

// reading is how values become rows. Where nothing is to be changed, scan is not
// nil.
type reading struct {
	parser
	scan *scanner
	n    int
}

// fill looks for the key and the time only, if the value is right as it stands. The
// first row always has all its columns: messages name them.
func (j *reading) fill(r *row) (ok bool) {
	if j.n++; j.n > 1 && j.scan != nil {
		r.value, r.isRight = j.scan.scan(r.raw)
	}
	return r.isRight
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
		if j.fill(&r) {
			return r, nil
		}
		if r.value, err = j.parse(r.raw); err != nil {
			r.value, r.wrong = nil, fmt.Errorf("it is no JSON: %w", cause(err))
		}
		return r, nil
	}
}

// jsonValues reads one value behind the other.
type jsonValues struct {
	in      *lineCounter
	values  *jsontext.Decoder
	isArray bool
	reading
}

func (j *jsonValues) next() (row, error) {
	if j.isArray && j.values.PeekKind() == ']' {
		if _, err := j.values.ReadToken(); err != nil {
			return row{}, j.located(err)
		}
		if _, err := j.values.ReadToken(); !errors.Is(err, io.EOF) {
			return row{}, fmt.Errorf("line %d: something follows the array", j.in.at(j.values.InputOffset()))
		}
		return row{}, io.EOF
	}
	raw, err := j.values.ReadValue()
	if err != nil {
		return row{}, j.located(err)
	}
	r := row{line: j.in.at(j.values.InputOffset() - int64(len(raw))), raw: bytes.Clone(raw)}
	if !j.fill(&r) {
		r.value, err = j.parse(r.raw)
	}
	return r, err
}

func (j *jsonValues) located(err error) error {
	var s *jsontext.SyntacticError
	var e *errEncoding
	switch {
	case errors.As(err, &e):
		return e
	case errors.As(err, &s):
		return fmt.Errorf("line %d: it is no JSON: %w", j.in.at(s.ByteOffset), cause(err))
	case errors.Is(err, io.EOF) && j.isArray:
		return fmt.Errorf("line %d: the array does not end: is this all of the file?", j.in.at(j.values.InputOffset()))
	}
	return err
}

// cause is what is wrong, without where in the value.
func cause(err error) error {
	var s *jsontext.SyntacticError
	if errors.As(err, &s) && s.Err != nil {
		return s.Err
	}
	return err
}

// A lineCounter knows on which line a byte is that was read a short time ago.
type lineCounter struct {
	io.Reader
	read int64
	line int     // that of the last byte that was asked for
	ends []int64 // of lines behind it
}

func (l *lineCounter) Read(b []byte) (int, error) {
	n, err := l.Reader.Read(b)
	for i, c := range b[:n] {
		if c == '\n' {
			l.ends = append(l.ends, l.read+int64(i))
		}
	}
	l.read += int64(n)
	return n, err
}

// at may be asked for one byte after the other only.
func (l *lineCounter) at(offset int64) int {
	passed := 0
	for passed < len(l.ends) && l.ends[passed] < offset {
		passed++
	}
	l.line += passed
	l.ends = append(l.ends[:0], l.ends[passed:]...)
	return l.line
}

// A parser makes values of JSON.
type parser struct {
	d  *jsontext.Decoder
	in bytes.Buffer
}

func (p *parser) reset(raw []byte) {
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
			err = errors.New("something follows the value")
		}
	}
	return v, err
}

func (p *parser) value() (any, error) {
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
		m := member{name: name.String()}
		m.value, err = p.value()
		o = append(o, m)
	}
	if err == nil {
		_, err = p.d.ReadToken()
	}
	return o, err
}
