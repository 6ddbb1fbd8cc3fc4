package serde

import (
	"bytes"
	"reflect"
	"slices"
)

// A mapSorter sorts the entries of Go maps in encoded MessagePack, in place. The encoder writes most maps in random order, but the
// engine compares values by their bytes. The sorter follows the Go type, because custom decoders may depend on their own order.
type mapSorter struct {
	rangeChecker
	entries []extent // a stack: those of all enclosing maps
	sorted  []byte
}

func (s *mapSorter) sort(src []byte, to *target) error {
	err := s.scan(src) // a custom encoder may have written anything
	if err == nil {
		s.off, s.entries = 0, s.entries[:0]
		err = s.visit(to)
	}
	s.src = nil
	return err
}

func (s *mapSorter) visit(to *target) (err error) {
	switch c := codes[s.src[s.off]]; {
	case to == nil || c.kind != kindMap && c.kind != kindArray:
		return s.skip()
	case c.kind == kindArray:
		for i, n := 0, s.enter(c); i < n && err == nil; i++ {
			if i < len(to.list) {
				err = s.visit(to.list[i])
			} else {
				err = s.visit(to.elem)
			}
		}
	case to.typ.Kind() == reflect.Map:
		return s.sortEntries(to, s.enter(c))
	default:
		for n := s.enter(c); n > 0 && err == nil; n-- {
			name := s.off + int(codes[s.src[s.off]].size)
			if err = s.skip(); err == nil {
				err = s.visit(to.fields[string(s.src[name:s.off])])
			}
		}
	}
	return err
}

func (s *mapSorter) sortEntries(to *target, n int) error {
	start, outer := s.off, len(s.entries)
	for range n {
		from := s.off
		if err := s.skip(); err != nil {
			return err
		}
		if err := s.visit(to.elem); err != nil {
			return err
		}
		s.entries = append(s.entries, extent{from, s.off})
	}
	entries := s.entries[outer:]
	slices.SortFunc(entries, func(a, b extent) int { return bytes.Compare(s.src[a.from:a.to], s.src[b.from:b.to]) })
	s.sorted = s.sorted[:0]
	for _, e := range entries {
		s.sorted = append(s.sorted, s.src[e.from:e.to]...)
	}
	copy(s.src[start:], s.sorted)
	s.entries = s.entries[:outer]
	return nil
}
