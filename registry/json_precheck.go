package registry

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"io"
	"reflect"
	"strconv"
	"sync"
)

// A precheckScanner reads one document. Its decoder rejects invalid UTF-8.
type precheckScanner struct {
	jsontext.Decoder
	input bytes.Reader
}

var (
	precheckScanners = sync.Pool{New: func() any { return new(precheckScanner) }}
	// If every occurrence of a name passes, so does the last one, which is the one that the validator sees.
	precheckOptions = []jsontext.Options{jsontext.AllowDuplicateNames(true)}
)

// passes reports whether the document src needs no further validation or alignment.
func (c *jsonPrecheck) passes(src []byte) bool {
	if c == nil {
		return false
	}
	s := precheckScanners.Get().(*precheckScanner)
	s.input.Reset(src)
	s.Reset(&s.input, precheckOptions...)
	ok := s.value(c, 0)
	if ok {
		_, err := s.ReadToken()
		ok = err == io.EOF
	}
	s.input.Reset(nil)
	precheckScanners.Put(s)
	return ok
}

func (s *precheckScanner) value(c *jsonPrecheck, depth int) bool {
	if c == nil || depth >= maxJSONDepth {
		return false
	}
	switch s.PeekKind() {
	case '{':
		return c.object && s.delimiter() && s.members(c, depth+1) && s.delimiter()
	case '[':
		return c.array && s.delimiter() && s.elements(c, depth+1) && s.delimiter()
	}
	raw, err := s.ReadValue()
	if err != nil {
		return false
	}
	switch raw[0] {
	case 'n':
		return c.null
	case 't', 'f':
		return c.boolean && (!c.constrained || c.schema.Validate(raw[0] == 't') == nil)
	case '"':
		return c.text && (!c.constrained || c.schema.Validate(string(unquote(raw))) == nil)
	}
	return c.integer && c.numberPasses(raw)
}

func (s *precheckScanner) delimiter() bool {
	_, err := s.ReadToken()
	return err == nil
}

// unquote returns the contents of a valid JSON string.
func unquote(raw []byte) []byte {
	if bytes.IndexByte(raw, '\\') < 0 {
		return raw[1 : len(raw)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, raw)
	return text
}

func (c *jsonPrecheck) numberPasses(raw []byte) bool {
	const int64Digits = 18 // every integer of this length is an int64
	isFloat := isKind(c.goType, reflect.Float32, reflect.Float64)
	if !c.constrained && len(raw) <= int64Digits {
		point, exponent := false, false
		for _, b := range raw {
			point, exponent = point || b == '.', exponent || b > '9'
		}
		switch {
		case exponent:
		case point && isFloat && c.number && !c.bounded:
			return true
		case !point && (!isFloat || len(raw) <= exactFloatDigits):
			if !c.bounded {
				return true
			}
			n, _ := strconv.ParseInt(string(raw), 10, 64)
			return c.lowest <= n && n <= c.highest
		}
	}
	n := json.Number(raw)
	if checkJSONNumber(string(n)) != nil || c.schema.Validate(n) != nil {
		return false
	}
	if c.goType == nil {
		return true
	}
	var a jsonAligner
	_, err := a.alignNumber(n, c.goType)
	return err == nil && !a.changed
}

func (s *precheckScanner) elements(c *jsonPrecheck, depth int) bool {
	n := 0
	for ; s.PeekKind() != ']'; n++ {
		if !s.value(c.items, depth) {
			return false
		}
	}
	return (c.schema.MinItems == nil || n >= *c.schema.MinItems) && (c.schema.MaxItems == nil || n <= *c.schema.MaxItems)
}

func (s *precheckScanner) members(c *jsonPrecheck, depth int) bool {
	var members, fields memberSet
	for next := 0; s.PeekKind() != '}'; {
		raw, err := s.ReadValue()
		if err != nil {
			return false
		}
		i, known := next, next < len(c.members) && c.members[next].quoted == string(raw)
		if !known {
			name := unquote(raw)
			if i, known = c.byName[string(name)]; !known {
				if jsonFieldFor(c.fields, string(name)) >= 0 || !s.value(c.additional, depth) {
					return false
				}
				continue
			}
		}
		m := &c.members[i]
		if m.field >= 0 && !fields.add(m.field) || !s.value(m.check, depth) {
			return false
		}
		members.add(i)
		next = i + 1
	}
	return members.containsAll(&c.required)
}
