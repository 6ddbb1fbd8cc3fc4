package operator

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A headerInterner lets rows share one copy of their headers, which are identical for most records of a topic.
type headerInterner struct {
	headers []kgo.RecordHeader // last result of intern
}

// intern returns a possibly shared copy of hs that a row may retain.
func (s *headerInterner) intern(hs []kgo.RecordHeader) []kgo.RecordHeader {
	if !sameHeaders(hs, s.headers) {
		s.headers = cloneHeaders(hs)
	}
	return s.headers
}

// linked returns a row's headers after a record is added to it. They may point into the fetch buffer until interned.
// The shared copy is substituted now if it matches, because comparing at commit time would cause a CPU cache miss per
// row.
func (s *headerInterner) linked(row, record []kgo.RecordHeader, existed bool) []kgo.RecordHeader {
	if sameHeaders(record, s.headers) {
		record = s.headers
	}
	if !existed || sameSlice(row, record) {
		return record
	}
	return flow.Linked(row, record)
}

func sameHeaders(a, b []kgo.RecordHeader) bool {
	if len(a) != len(b) {
		return false
	}
	if sameSlice(a, b) {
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

// sameSlice reports whether a and b have the same length and backing array.
func sameSlice(a, b []kgo.RecordHeader) bool {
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
