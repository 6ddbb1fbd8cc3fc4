package flow

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// CopyRecord returns a copy that shares no memory with r. A fetched record keeps its whole fetch response in memory.
func CopyRecord(r *kgo.Record) *kgo.Record {
	c := *r
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Value)
	}
	all := make([]byte, 0, size)
	clone := func(b []byte) []byte {
		if b == nil {
			return nil
		}
		all = append(all, b...)
		return slices.Clip(all[len(all)-len(b):])
	}
	c.Key, c.Value, c.Headers = clone(r.Key), clone(r.Value), slices.Clone(r.Headers)
	c.Context = nil // it refers to the record's batch, for Recycle
	for i, h := range c.Headers {
		c.Headers[i] = kgo.RecordHeader{Key: strings.Clone(h.Key), Value: clone(h.Value)}
	}
	return &c
}
