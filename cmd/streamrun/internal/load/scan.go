package load

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"time"

	"github.com/weirstream/weir/internal/job/describe"
)

// A scanner finds out without making values of it that a JSON object is what the
// job takes, as it stands: most are. It returns the key and the time.
type scanner struct {
	parser
	part  parser // for the key and the time
	spec  Spec
	takes *describe.Shape // an object's, or nil for anything
	names map[string]wanted
}

// wanted is what is known of the top-level members of one name.
type wanted struct {
	column string // key or time, or empty
	shape  *describe.Shape
	isOdd  bool // the job has another spelling
}

// mostNames is for how many names it is remembered what they mean.
const mostNames = 1000

func (s *scanner) scan(raw []byte) (columns object, ok bool) {
	if s.takes != nil && s.takes.Kind != describe.Object {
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
			w = s.wanted(name)
		}
		if w.isOdd {
			return nil, false
		}
		if w.column == "" {
			if !s.fits(w.shape) {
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
		if err != nil || !s.part.fits(w.shape) {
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

// wanted looks a name up, as it stands in the file.
func (s *scanner) wanted(raw []byte) (w wanted) {
	name, err := jsontext.AppendUnquote(nil, raw)
	w.isOdd = err != nil
	for _, column := range given(s.spec.Key, s.spec.Time) {
		if same(column, string(name)) {
			w.column = column
			w.isOdd = w.isOdd || column != string(name)
		}
	}
	if s.takes != nil {
		if i := field(s.takes, string(name)); i >= 0 {
			w.shape = s.takes.Fields[i].Shape
		}
	}
	if s.names == nil {
		s.names = map[string]wanted{}
	}
	if len(s.names) < mostNames {
		s.names[string(raw)] = w
	}
	return w
}

// fits passes over the next value, and says whether it is of a shape.
func (p *parser) fits(s *describe.Shape) bool {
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
		return kind == '[' && p.within(func() bool { return p.fits(s.Items) })
	case describe.Map:
		return kind == '{' && p.within(func() bool { return p.d.SkipValue() == nil && p.fits(s.Items) })
	}
	return kind == '{' && p.within(func() bool {
		name, err := p.d.ReadToken()
		if err != nil {
			return false
		}
		if i := field(s, name.String()); i >= 0 {
			return p.fits(s.Fields[i].Shape)
		}
		return p.d.SkipValue() == nil
	})
}

// within passes over a list or an object whose parts are as part says.
func (p *parser) within(part func() bool) bool {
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
