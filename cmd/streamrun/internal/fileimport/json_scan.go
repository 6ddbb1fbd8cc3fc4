package fileimport

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"time"

	"github.com/weirstream/weir/internal/job/describe"
)

// A scanner is the fast path for JSON input. It checks that an object already matches the job's type, and decodes only
// the key and timestamp.
type scanner struct {
	parser
	part  parser // parses the key and timestamp
	spec  Spec
	shape *describe.Shape // nil accepts any object
	names map[string]memberInfo
}

// memberInfo describes how to handle a top-level member name.
type memberInfo struct {
	column         string // name of the key or time column, or empty for other members
	shape          *describe.Shape
	needsFullParse bool // the name is invalid or differs in spelling from the load option
}

// maxCachedNames limits the size of scanner.names.
const maxCachedNames = 1000

func (s *scanner) scan(raw []byte) (columns object, ok bool) {
	if s.shape != nil && s.shape.Kind != describe.Object {
		return nil, false
	}
	s.reset(raw)
	if t, err := s.d.ReadToken(); err != nil || t.Kind() != '{' {
		return nil, false
	}
	for s.d.PeekKind() != '}' {
		name, err := s.d.ReadValue()
		if err != nil {
			return nil, false
		}
		w, known := s.names[string(name)]
		if !known {
			w = s.lookup(name)
		}
		if w.needsFullParse {
			return nil, false
		}
		if w.column == "" {
			if !s.matches(w.shape) {
				return nil, false
			}
			continue
		}
		value, err := s.d.ReadValue()
		if err != nil {
			return nil, false
		}
		v, err := s.part.parse(value)
		s.part.reset(value)
		if err != nil || !s.part.matches(w.shape) {
			return nil, false
		}
		columns = append(columns, member{w.column, v})
	}
	if _, err := s.d.ReadToken(); err != nil {
		return nil, false
	}
	_, isTimed := columns.find(s.spec.Time)
	_, err := s.d.ReadToken()
	return columns, errors.Is(err, io.EOF) && (isTimed || s.spec.Time == "")
}

// lookup resolves and caches a quoted member name.
func (s *scanner) lookup(raw []byte) (w memberInfo) {
	name, err := jsontext.AppendUnquote(nil, raw)
	w.needsFullParse = err != nil
	for _, column := range nonEmpty(s.spec.Key, s.spec.Time) {
		if sameName(column, string(name)) {
			w.column = column
			w.needsFullParse = w.needsFullParse || column != string(name)
		}
	}
	if s.shape != nil {
		if i := fieldIndex(s.shape, string(name)); i >= 0 {
			w.shape = s.shape.Fields[i].Shape
		}
	}
	if s.names == nil {
		s.names = map[string]memberInfo{}
	}
	if len(s.names) < maxCachedNames {
		s.names[string(raw)] = w
	}
	return w
}

// matches consumes the next value and reports whether it has shape s.
func (p *parser) matches(s *describe.Shape) bool {
	kind := p.d.PeekKind()
	if s == nil || kind == 'n' {
		return p.d.SkipValue() == nil
	}
	switch s.Kind {
	case describe.Text:
		return kind == '"' && p.d.SkipValue() == nil
	case describe.Number:
		return kind == '0' && p.d.SkipValue() == nil
	case describe.Boolean:
		return (kind == 't' || kind == 'f') && p.d.SkipValue() == nil
	case describe.Integer:
		v, err := p.d.ReadValue()
		return err == nil && kind == '0' && !bytes.ContainsAny(v, ".eE")
	case describe.Time:
		t, err := p.d.ReadToken()
		if err == nil && kind == '"' {
			_, err = time.Parse(time.RFC3339Nano, t.String())
			return err == nil
		}
		return false
	case describe.List:
		return kind == '[' && p.allElements(func() bool { return p.matches(s.Items) })
	case describe.Map:
		return kind == '{' && p.allElements(func() bool { return p.d.SkipValue() == nil && p.matches(s.Items) })
	}
	return kind == '{' && p.allElements(func() bool {
		name, err := p.d.ReadToken()
		if err != nil {
			return false
		}
		if i := fieldIndex(s, name.String()); i >= 0 {
			return p.matches(s.Fields[i].Shape)
		}
		return p.d.SkipValue() == nil
	})
}

// allElements consumes an array or object and reports whether part accepted every element.
func (p *parser) allElements(part func() bool) bool {
	if _, err := p.d.ReadToken(); err != nil {
		return false
	}
	for kind := p.d.PeekKind(); kind != ']' && kind != '}'; kind = p.d.PeekKind() {
		if !part() {
			return false
		}
	}
	_, err := p.d.ReadToken()
	return err == nil
}
