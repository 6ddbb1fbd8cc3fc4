package load

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/job/describe"
)

// A fitter makes values what the job takes, as far as they mean the same: "3" for a
// number is 3.
type fitter struct {
	spec    Spec
	isOld   bool // the job does not tell what it takes
	numbers numbers
	columns columnsOf
	clocks  map[string]*clock
	line    int   // of the row
	changed bool  // something is not as it stands in the file
	quoted  place // the first number that was text in the file
}

func newFitter(s Spec, isOld bool) *fitter {
	return &fitter{spec: s, isOld: isOld, numbers: numbers{decimal: s.Decimal}, columns: columnsOf{}, clocks: map[string]*clock{}}
}

// absent is what is left out of an object.
type absent struct{}

// fit returns v as a shape wants it. name is that of the column.
func (f *fitter) fit(v any, s *describe.Shape, name string) (any, error) {
	if c, ok := v.(cell); ok {
		f.changed = true
		return f.cell(string(c), s, name)
	}
	if s == nil || v == nil {
		return v, nil
	}
	switch v := v.(type) {
	case object:
		return f.object(v, s, name)
	case []any:
		if s.Kind == describe.List {
			for i := range v {
				var err error
				if v[i], err = f.fit(v[i], s.Items, name); err != nil {
					return nil, err
				}
			}
			return v, nil
		}
	case string:
		return f.text(v, s, name)
	case json.Number:
		return f.number(v, s, name)
	case bool:
		if s.Kind == describe.Boolean {
			return v, nil
		}
	default:
		return v, nil // MessagePack's own
	}
	return nil, errUnfit(v, s)
}

// errOpen is a question that the user must answer.
type errOpen struct{ text string }

func (e *errOpen) Error() string { return e.text }

func errUnfit(v any, s *describe.Shape) error {
	text, _ := json.Marshal(v)
	return fmt.Errorf("%.60s is no %s, as the job wants it", text, s.Kind)
}

// object fits each member, and gives it the name that the job has for it.
func (f *fitter) object(o object, s *describe.Shape, name string) (any, error) {
	isCells := name == "" && len(o) > 0 && isCell(o[0].value)
	if !isCells && s.Kind != describe.Object && s.Kind != describe.Map {
		return nil, errUnfit(o, s)
	}
	fitted := make(object, 0, len(o))
	for _, m := range o {
		shape := s.Items
		if s.Kind == describe.Object {
			shape = nil
			if i := field(s, m.name); i >= 0 {
				m.name, shape = s.Fields[i].Name, s.Fields[i].Shape
			}
		}
		column := m.name
		if name != "" {
			column = name + "." + m.name
		}
		v, err := f.fit(m.value, shape, column)
		if err != nil {
			return nil, within(m.name, err)
		}
		if v != (absent{}) {
			fitted = append(fitted, member{m.name, v})
		}
	}
	return fitted, nil
}

func isCell(v any) bool { _, ok := v.(cell); return ok }

// field finds the one of that name, also if only capitals and spaces differ.
func field(s *describe.Shape, name string) int {
	if i := slices.IndexFunc(s.Fields, func(f describe.Field) bool { return f.Name == name }); i >= 0 {
		return i
	}
	return slices.IndexFunc(s.Fields, func(f describe.Field) bool { return same(f.Name, name) })
}

// cell reads what stands in a table.
func (f *fitter) cell(text string, s *describe.Shape, name string) (any, error) {
	if slices.Contains(f.spec.None, text) {
		return absent{}, nil
	}
	if s == nil {
		return f.untyped(text, name)
	}
	if s.Kind == describe.Text {
		return text, nil
	}
	if text == "" {
		return absent{}, nil
	}
	switch s.Kind {
	case describe.Integer, describe.Number:
		n, err := f.numbers.parse(text, f.line)
		if err != nil {
			return nil, err
		}
		return f.number(n, s, name)
	case describe.Object, describe.List, describe.Map:
		var p parser
		v, err := p.parse([]byte(text))
		if err != nil {
			return nil, fmt.Errorf("%q is no %s: in a table it must be written as JSON", text, s.Kind)
		}
		return f.fit(v, s, name)
	}
	return f.text(text, s, name)
}

// untyped reads a cell of which the job does not say what it is.
func (f *fitter) untyped(text, name string) (any, error) {
	c := f.columns.of(name, f.spec)
	if c.asked && c.isNumber {
		if text == "" {
			return absent{}, nil
		}
		return f.numbers.parse(text, f.line)
	}
	isNumeral := isPlain
	if f.isOld {
		isNumeral = looksNumeric
	}
	v, ok, err := c.take(text, f.line, isNumeral)
	if err == nil && !ok {
		return absent{}, nil
	}
	return v, err
}

func (f *fitter) text(v string, s *describe.Shape, name string) (any, error) {
	trimmed := strings.TrimSpace(v)
	switch s.Kind {
	case describe.Text:
		return v, nil
	case describe.Integer, describe.Number:
		if n, ok := numeral(trimmed, '.'); ok && !strings.ContainsAny(trimmed, ", '") {
			f.changed = true
			f.quoted = first(f.quoted, place{f.line, v})
			return f.number(n, s, name)
		}
	case describe.Boolean:
		if b, ok := truths[strings.ToLower(trimmed)]; ok {
			f.changed = true
			return b, nil
		}
	case describe.Time:
		at, err := time.Parse(time.RFC3339Nano, v)
		if err != nil {
			f.changed = true
			at, err = f.clock(name).parse(v, f.line)
		}
		return at, err
	}
	return nil, errUnfit(v, s)
}

var truths = map[string]bool{
	"true": true, "false": false, "yes": true, "no": false, "t": true, "f": false, "y": true, "n": false, "1": true, "0": false,
}

func (f *fitter) number(v json.Number, s *describe.Shape, name string) (any, error) {
	switch s.Kind {
	case describe.Number:
		return v, nil
	case describe.Integer:
		n, ok := whole(v)
		if !ok {
			return nil, fmt.Errorf("%s is no whole number, as the job wants it", v)
		}
		f.changed = f.changed || n != v
		return n, nil
	case describe.Text:
		if !slices.ContainsFunc(f.spec.Text, func(t string) bool { return same(t, name) }) {
			return nil, &errOpen{fmt.Sprintf("%s is a number, and the job takes text: zeros may have been lost before it. "+
				"?text=%s takes numbers as they are", v, name)}
		}
		f.changed = true
		return string(v), nil
	case describe.Time:
		f.changed = true
		return f.clock(name).parse(string(v), f.line)
	}
	return nil, errUnfit(v, s)
}

// clock is that of a column.
func (f *fitter) clock(name string) *clock {
	c := f.clocks[name]
	if c == nil {
		c = newClock(f.spec)
		f.clocks[name] = c
	}
	return c
}

// within names the column of an error.
func within(name string, err error) error {
	if errors.Is(err, errAgain) {
		return err
	}
	return fmt.Errorf("column %s: %w", name, err)
}

// settled is an error if the file, read to its end, leaves something open.
func (f *fitter) settled() error {
	if err := f.numbers.settled(); err != nil {
		return err
	}
	for _, c := range f.clocks {
		if err := c.settled(); err != nil {
			return err
		}
	}
	return nil
}
