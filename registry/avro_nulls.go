package registry

import (
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
)

// A nullCheck mirrors a type of the writer's schema and marks the nulls that the Go type cannot represent. The Avro
// library decodes those as zero values and has no hook for them, so the payload is scanned for them separately.
type nullCheck struct {
	target reflect.Type // for a null: the Go type that cannot represent it
	parts  []*nullCheck // by field or branch, or the one element; nil where nothing is checked
}

func (c *nullCheck) part(i int) *nullCheck {
	if c == nil {
		return nil
	}
	return c.parts[i]
}

// nullChecker returns a function that rejects payloads of w with a null that t cannot represent, or nil if there are none.
func nullChecker(w, r *avroType, t reflect.Type) func(payload []byte) error {
	p := nullPlanner{records: map[resolution]*nullCheck{}}
	root := p.plan(w, r, t, false)
	if !p.needed {
		return nil
	}
	return func(payload []byte) error {
		s := nullScanner{rest: payload}
		switch {
		case s.scan(w, root, 0):
			return nil
		case s.target == nil:
			return errors.New("the block sizes in the Avro payload do not match its contents; " +
				"the record is corrupt, or was not written with the schema that its ID names")
		}
		return nullError(s.path, s.target, "omitzero")
	}
}

func nullError(path string, t reflect.Type, option string) error {
	return fieldErrorf(path, "the value is null, which %v cannot represent; use a pointer, or tag the field %s to read null as zero",
		t, option)
}

// canBeNil reports whether t, which is nil for an unknown type, can represent null.
func canBeNil(t reflect.Type) bool {
	return t == nil || isKind(t, reflect.Pointer, reflect.Interface, reflect.Slice, reflect.Map)
}

type nullPlanner struct {
	records map[resolution]*nullCheck
	needed  bool
}

// plan returns the check for reading w as r into t. zeroIsNull is set for a field whose zero value is written as null.
func (p *nullPlanner) plan(w, r *avroType, t reflect.Type, zeroIsNull bool) *nullCheck {
	switch {
	case t == nil || r == nil || r.isNull():
		return nil
	case w.kind == "union":
		c := &nullCheck{}
		for _, branch := range w.branches {
			c.parts = append(c.parts, p.plan(branch, r, t, zeroIsNull))
		}
		return c
	case w.isNull() && !zeroIsNull && !canBeNil(t):
		p.needed = true
		return &nullCheck{target: t}
	case r.kind == "union":
		return p.plan(w, branchFor(w, r), t, zeroIsNull)
	case w.kind == "record":
		return p.planRecord(w, r, concrete(t))
	case w.element != nil && isKind(concrete(t), reflect.Slice, reflect.Array, reflect.Map):
		return &nullCheck{parts: []*nullCheck{p.plan(w.element, r.element, concrete(t).Elem(), false)}}
	}
	return nil
}

func (p *nullPlanner) planRecord(w, r *avroType, t reflect.Type) *nullCheck {
	if c := p.records[resolution{w, r, t}]; c != nil || !isKind(t, reflect.Struct, reflect.Map) {
		return c
	}
	c := &nullCheck{parts: make([]*nullCheck, len(w.fields))}
	p.records[resolution{w, r, t}] = c
	var fields []structField
	if t.Kind() == reflect.Struct {
		fields = avroStructFields(t)
	}
	for _, f := range r.fields {
		from := w.fieldFor(f)
		if from == nil {
			continue
		}
		at := slices.Index(w.fields, *from)
		if t.Kind() == reflect.Map {
			c.parts[at] = p.plan(from.of, f.of, t.Elem(), false)
		} else if i := slices.IndexFunc(fields, func(s structField) bool { return s.avroName == f.Name }); i >= 0 {
			c.parts[at] = p.plan(from.of, f.of, fields[i].Type, fields[i].omitZero && f.Default == nil)
		}
	}
	return c
}

// A nullScanner walks an Avro payload. Its methods return false at a rejected null or at malformed data.
type nullScanner struct {
	rest   []byte
	target reflect.Type // the Go type of the rejected null
	path   string       // its field
}

// maxScanDepth exceeds the depth that the Avro library decodes, however that counts unions.
const maxScanDepth = 4000

func (s *nullScanner) scan(w *avroType, c *nullCheck, depth int) bool {
	if depth > maxScanDepth {
		return false
	}
	switch w.kind {
	case "null":
		if c != nil {
			s.target = c.target
		}
		return c == nil
	case "boolean":
		return s.skip(1)
	case "float":
		return s.skip(4)
	case "double":
		return s.skip(8)
	case "fixed":
		return s.skip(int64(w.node.Size))
	case "string", "bytes":
		return s.skipSized()
	case "union":
		i, ok := s.long()
		return ok && i >= 0 && i < int64(len(w.branches)) && s.scan(w.branches[i], c.part(int(i)), depth+1)
	case "array", "map":
		return s.scanBlocks(w, c.part(0), depth+1)
	case "record":
		for i, f := range w.fields {
			if !s.scan(f.of, c.part(i), depth+1) {
				if s.path != "" {
					s.path = "." + s.path
				}
				s.path = f.Name + s.path
				return false
			}
		}
		return true
	}
	_, ok := s.long() // int, long or enum
	return ok
}

func (s *nullScanner) scanBlocks(w *avroType, element *nullCheck, depth int) bool {
	for {
		count, ok := s.long()
		if !ok || count == 0 {
			return ok
		}
		if count < 0 { // the block's size in bytes follows
			if _, ok := s.long(); !ok {
				return false
			}
			count = -count
		}
		for range count {
			before := len(s.rest)
			if w.kind == "map" && !s.skipSized() || !s.scan(w.element, element, depth) {
				return false
			}
			if len(s.rest) == before { // elements without bytes are all equal
				break
			}
		}
	}
}

func (s *nullScanner) long() (int64, bool) {
	n, size := binary.Varint(s.rest)
	return n, size > 0 && s.skip(int64(size))
}

func (s *nullScanner) skipSized() bool {
	n, ok := s.long()
	return ok && s.skip(n)
}

func (s *nullScanner) skip(n int64) bool {
	if n < 0 || n > int64(len(s.rest)) {
		return false
	}
	s.rest = s.rest[n:]
	return true
}
