package topogen

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/serde"
)

// Topic returns the name of the topic that a source or Cut reads.
func Topic(node int) string { return fmt.Sprint("in-", node) }

// SinkTopic returns the name of the topic that a node without consumers writes.
func SinkTopic(node int) string { return fmt.Sprint("out-", node) }

// discardTopic takes the outputs that Build requires to be used.
const discardTopic = "discard"

// Topics returns all topics that must exist.
func (c Case) Topics() []string {
	topics := []string{discardTopic, scratchTopic}
	for i, n := range c.Nodes {
		if n.In == nil || n.Op == batch.Cut {
			topics = append(topics, Topic(i))
		}
	}
	for _, i := range c.Sinks() {
		topics = append(topics, SinkTopic(i))
	}
	return topics
}

// CompactedTopics returns the topics that the broker should compact: those of tables with one record per key.
func (c Case) CompactedTopics() (topics []string) {
	for i, n := range c.Nodes {
		keys, repeats := map[string]bool{}, false
		for _, in := range c.Records {
			if in.Source == i {
				repeats, keys[in.Key] = repeats || keys[in.Key], true
			}
		}
		if c.Compacted && !c.Live && (n.Op == batch.Table || n.Op == batch.Global) && !repeats {
			topics = append(topics, Topic(i))
		}
	}
	return topics
}

// Input returns the records to write, in order. The job must have processed the early ones before the others are written.
// Those of global tables must be there before it starts.
func (c Case) Input(want batch.Result) (global, early, rest []*kgo.Record) {
	rng := rand.New(rand.NewPCG(c.Seed, 1))
	for _, in := range want.Order {
		n, list := c.Nodes[in.Source], &rest
		if n.Op == batch.Global {
			list = &global
		} else if n.Early {
			list = &early
		}
		r := &kgo.Record{Topic: Topic(in.Source), Partition: int32(c.Partition(in.Key)), Key: []byte(in.Key), Timestamp: time.UnixMilli(in.Time)}
		if c.Skipped && rng.IntN(3) == 0 { // with a key of its own, so that compaction keeps the others
			*list = append(*list, &kgo.Record{
				Topic: r.Topic, Partition: r.Partition, Key: []byte("?"), Value: []byte("bad"), Timestamp: time.UnixMilli(batch.LoadTime),
			})
		}
		if n.Timestamps {
			r.Timestamp = time.UnixMilli(c.KafkaTime())
		}
		if !in.Deleted {
			r.Value, _ = serde.Int64.Append(nil, in.Value())
		}
		*list = append(*list, r)
	}
	return global, early, rest
}

// heartbeat returns the value of the records that end a run. Streams filter it out, and tables drop it for its null key.
func (c Case) heartbeat() int64 { return (c.HeartbeatTime() - c.TimeOf(0)) * 1000 }

// Heartbeats returns the records that close all windows, if the case ends that way. A table that is only looked up gets none,
// because it must not hold back the watermark.
func (c Case) Heartbeats() (list []*kgo.Record) {
	value, _ := serde.Int64.Append(nil, c.heartbeat())
	for _, i := range c.Final().Sources {
		consumers := c.Consumers(i)
		isLookupOnly := consumers != nil && !slices.ContainsFunc(consumers, func(to int) bool { return c.Nodes[to].Op != batch.JoinTable })
		if op := c.Nodes[i].Op; c.Ending != batch.Heartbeat || op == batch.Global || op == batch.Table && isLookupOnly {
			continue
		}
		for p := range int32(c.Partitions) {
			list = append(list, &kgo.Record{Topic: Topic(i), Partition: p, Value: value, Timestamp: time.UnixMilli(c.HeartbeatTime())})
		}
	}
	return list
}

// Decode converts a record of an output topic.
func Decode(key, value []byte, at time.Time) (r batch.Record, err error) {
	if r = (batch.Record{Key: string(key), Time: at.UnixMilli(), Deleted: value == nil}); value != nil {
		r.Value, err = serde.Int64.Decode(value)
	}
	return r, err
}
