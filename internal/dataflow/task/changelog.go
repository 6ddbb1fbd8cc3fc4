package task

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
)

// A changelog appends a store's changes to its topic.
type changelog struct {
	part      *store.Partition
	topic     *flow.Topic
	partition int32
	out       Output
	clock     func() int64
	now       int64            // latest reading of clock
	buffer    *changelogBuffer // nil with transactions
}

// Append implements store.Changelog.
func (l *changelog) Append(key string, value []byte, ms int64) {
	if l.buffer != nil {
		l.buffer.add(key, value, ms)
		return
	}
	l.send(flow.View(key), value, ms)
}

// AppendTombstones is called by a store for more tombstones than a buffer should hold. Without transactions, their keys are read only
// when they may be sent.
func (l *changelog) AppendTombstones(each func(yield func(key string)) error, ms int64) error {
	send := func() error { return each(func(key string) { l.send(flow.View(key), nil, ms) }) }
	if l.buffer == nil {
		return send()
	}
	l.buffer.deferred = append(l.buffer.deferred, send)
	return nil
}

// send produces a record. Restoration reads event time from the row, never from the Kafka timestamp, so the
// timestamp can be clamped to the topic's limits.
func (l *changelog) send(key, value []byte, ms int64) {
	ms = max(ms, 0)
	if l.topic.Timed && (l.topic.Behind < math.MaxInt64 || ms-l.now > l.topic.Ahead/2) { // an old reading is safe for Ahead
		l.now = l.clock()
		ms = l.topic.Clamp(ms, l.now)
	}
	l.out.Send(l.topic, l.partition, key, value, ms, nil)
}
