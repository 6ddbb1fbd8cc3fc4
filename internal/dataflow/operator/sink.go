package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
)

// A Placer is a function of the user's that places a record on one of n partitions.
type Placer[K, V any] func(c *flow.Context, k K, v V, n int) int

// A Sink encodes records and writes them to a topic.
type Sink[K, V any] struct {
	Node        int32
	Policy      *flow.Policy
	Key         serde.Serde[K]
	Value       serde.Serde[V]
	Partitioner flow.Partitioner
	Topic       *flow.Topic
	Place       Placer[K, V]            // the user's, in place of the partitioner; nil if there is none
	Internal    bool                    // a repartition topic: records carry their watermark
	Window      int                     // how many bytes at the end of keys say their window
	Skip        func(value []byte) bool // reports whether a record need not be written; nil: all are

	buf []byte
	taking
}

// Push writes one record.
func (s *Sink[K, V]) Push(c *flow.Context, k K, v V) {
	key, value, ok := s.encode(c, k, v)
	if !ok || s.Skip != nil && s.Skip(value) {
		return
	}
	ms, refused := s.judge(c, s.Topic, key, value)
	if refused != nil {
		refuse(c, s.Policy, s.Node, key, refused)
		return
	}
	partition, ok := s.place(c, k, v, key)
	if ok {
		s.send(c, partition, key, value, ms)
	}
}

// encode returns the record's key and value, which live until the next call, or applies the policy.
func (s *Sink[K, V]) encode(c *flow.Context, k K, v V) (key, value []byte, ok bool) {
	s.buf = s.buf[:0]
	var err error
	if !c.NullKey {
		if s.buf, err = s.Key.Append(s.buf, k); err != nil {
			c.Reject(s.Policy, s.Node, flow.Failed, fmt.Errorf("cannot encode the key for topic %s: %w", s.Topic.Name, err), 1)
			return nil, nil, false
		}
	}
	end := len(s.buf) // of the key
	if !c.Deleted {
		if s.buf, err = s.Value.Append(s.buf, v); err != nil {
			c.Reject(s.Policy, s.Node, flow.Failed, fmt.Errorf("cannot encode the value for topic %s: %w", s.Topic.Name, err), 1)
			return nil, nil, false
		}
	}
	if !c.NullKey {
		key = flow.Bytes(s.buf[:end:end])
	}
	if !c.Deleted {
		value = flow.Bytes(s.buf[end:])
	}
	return key, value, true
}

// place returns the record's partition, or applies the policy.
func (s *Sink[K, V]) place(c *flow.Context, k K, v V, key []byte) (partition int32, ok bool) {
	n := s.Topic.Partitions
	switch {
	case s.Place != nil:
		at, ok := call(c, s.Policy, s.Node, func(v V) int { return s.Place(c, k, v, int(n)) }, v)
		if ok && (at < 0 || at >= int(n)) {
			err := fmt.Errorf("the partitioner has placed a record on partition %d of topic %s, which has %d: it must return 0 to %d",
				at, s.Topic.Name, n, n-1)
			c.Reject(s.Policy, s.Node, flow.Failed, err, 1)
			return 0, false
		}
		return int32(at), ok
	case key == nil:
		return c.Task.Partition % n, true
	}
	return s.Partitioner.Place(s.Partitioner.Part(key, s.Window), n), true
}

func (s *Sink[K, V]) send(c *flow.Context, partition int32, key, value []byte, ms int64) {
	headers := c.Task.Trace.Create(s.Topic.Name, partition, c.Headers)
	if s.Internal {
		c.Task.Out.SendCarried(s.Topic, partition, key, value, c.Time, c.Carried, headers)
		return
	}
	c.Task.Out.Send(s.Topic, partition, key, value, ms, headers)
}
