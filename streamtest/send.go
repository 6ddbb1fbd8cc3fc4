package streamtest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// Send writes one record to a topic that the topology reads, on the partition
// that its key belongs to, and lets everything follow from it. An empty string
// is a key; SendBytes can send none.
func (d *Driver) Send[K, V any](t stream.Topic[K, V], k K, v V, at time.Time) {
	d.t.Helper()
	d.SendRecord(t, stream.Record[K, V]{Key: k, Value: v, Time: at})
}

// SendRecord is Send for a record with headers, a tombstone, or one that goes
// to the partition of its Origin. A zero Origin leaves that to the key; name the
// topic in it to mean partition 0.
func (d *Driver) SendRecord[K, V any](t stream.Topic[K, V], r stream.Record[K, V]) {
	d.t.Helper()
	d.send(encode(d.t, &d.opts, t, r))
}

// encode makes the record that a producer would write.
func encode[K, V any](test testing.TB, o *options, t stream.Topic[K, V], r stream.Record[K, V]) *kgo.Record {
	test.Helper()
	key, err := t.Key.Append([]byte{}, r.Key)
	if err != nil {
		test.Fatalf("streamtest: cannot encode the key for topic %s: %v", t.Name, err)
	}
	var value []byte
	if !r.Deleted {
		if value, err = t.Value.Append([]byte{}, r.Value); err != nil {
			test.Fatalf("streamtest: cannot encode the value for topic %s: %v", t.Name, err)
		}
	}
	partition := r.Origin.Partition
	if r.Origin == (stream.Origin{}) {
		partition = partitionOf(t, r, key, o.topic(t.Name).Partitions)
	}
	return &kgo.Record{Topic: t.Name, Partition: partition, Key: key, Value: value, Timestamp: r.Time, Headers: cloneHeaders(r.Headers)}
}

// partitionOf is the partition on which the topic's writers put a record.
func partitionOf[K, V any](t stream.Topic[K, V], r stream.Record[K, V], key []byte, n int32) int32 {
	own := hooks.PlacingOf(t)
	switch {
	case own == nil:
		by := flow.Partitioner(t.Partitioner)
		return by.Place(by.Part(key, serde.WindowBytes(t.Key)), n)
	case own.Scatters:
		return int32(own.By.(func(stream.Record[K, V], int) int)(r, int(n)))
	}
	return int32(own.By.(func(K, int) int)(r.Key, int(n)))
}

// SendBytes is Send for bytes as another program may have written them. A nil
// key is no key, a nil value a tombstone.
func (d *Driver) SendBytes(topic string, partition int, key, value []byte, at time.Time) {
	d.t.Helper()
	d.send(&kgo.Record{Topic: topic, Partition: int32(partition), Key: clone(key), Value: clone(value), Timestamp: at})
}

// noTimestamp is how Kafka says that a record has no timestamp.
var noTimestamp = time.UnixMilli(-1)

func (d *Driver) send(r *kgo.Record) {
	d.t.Helper()
	d.match(r.Topic)
	if !d.layout.reads(r.Topic) {
		d.t.Fatalf("streamtest: the topology does not read topic %s", r.Topic)
	}
	topic, err := d.broker.topic(r.Topic)
	if err != nil {
		d.t.Fatalf("streamtest: %v", err)
	}
	if r.Partition < 0 || r.Partition >= topic.Topic.Partitions {
		d.t.Fatalf("streamtest: topic %s has %d partitions, and no number %d; see Partitions", r.Topic, topic.Topic.Partitions, r.Partition)
	}
	if ms := time.UnixMilli(r.Timestamp.UnixMilli()); ms != noTimestamp || r.Timestamp.Equal(noTimestamp) {
		r.Timestamp = ms // else it is an event within the millisecond that Kafka cannot say
	}
	d.broker.append(topic.partitions[r.Partition], r, nil)
	d.stepped()
}

// repeat sends the last n records of a partition again.
func (d *Driver) repeat(at place, n int) {
	d.t.Helper()
	sent := d.broker.log(at.topic, at.partition).entries
	for _, e := range sent[max(0, len(sent)-n):] {
		again := *e.rec
		d.send(&again)
	}
}
