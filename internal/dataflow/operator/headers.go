package operator

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A sharing lets rows share their headers: most records of a topic have the same
// ones.
type sharing struct {
	headers []kgo.RecordHeader // the last that own has returned
}

// own returns headers that a row may keep.
func (s *sharing) own(hs []kgo.RecordHeader) []kgo.RecordHeader {
	if !sameHeaders(hs, s.headers) {
		s.headers = cloneHeaders(hs)
	}
	return s.headers
}

// linked returns the headers of a row that a record went into. They may point into
// the fetched bytes until own makes them the row's. Those that rows share already
// are taken while the record is at hand: at the commit, each would have to be
// fetched from memory to be compared.
func (s *sharing) linked(row, record []kgo.RecordHeader, existed bool) []kgo.RecordHeader {
	if sameHeaders(record, s.headers) {
		record = s.headers
	}
	if !existed || same(row, record) {
		return record
	}
	return flow.Linked(row, record)
}

func sameHeaders(a, b []kgo.RecordHeader) bool {
	if len(a) != len(b) {
		return false
	}
	if same(a, b) {
		return true
	}
	for i := range a {
		x, y := &a[i], &b[i]
		if x.Key != y.Key || !flow.Same(x.Value, y.Value) {
			return false
		}
	}
	return true
}

// same reports whether a and b are one slice.
func same(a, b []kgo.RecordHeader) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}

// cloneHeaders makes headers independent of the fetched bytes they point into.
func cloneHeaders(hs []kgo.RecordHeader) []kgo.RecordHeader {
	if len(hs) == 0 {
		return nil
	}
	c := make([]kgo.RecordHeader, len(hs))
	for i, h := range hs {
		c[i] = kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)}
	}
	return c
}
