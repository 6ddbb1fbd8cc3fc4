package operator

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Into writes records to the log that a database follows: each to the partition of its task, with all that a user sees of it.
type Into[K, V any] struct{ Sink[K, V] }

// Push writes one record. Its timestamp is when it was written: that is what its log is kept for, and event times may be of
// any age.
func (s *Into[K, V]) Push(c *flow.Context, k K, v V) {
	key, value, ok := s.encode(c, k, v)
	if !ok {
		return
	}
	own := c.Task.Trace.Create(s.Topic.Name, c.Task.Partition, c.Headers)
	headers := make([]kgo.RecordHeader, 1, 1+len(own)) // the output keeps them
	headers[0] = kgo.RecordHeader{Key: flow.EntryHeader, Value: c.AppendEntry(make([]byte, 0, entryBytes))}
	headers = append(headers, own...)
	now := c.Task.Now()
	if refused := s.Topic.Refuses(key, value, headers, now, now); refused != nil {
		refuse(c, s.Policy, s.Node, key, refused)
		return
	}
	c.Task.Out.Send(s.Topic, c.Task.Partition, key, value, now, headers)
}

// entryBytes is what an EntryHeader takes, about.
const entryBytes = 64
