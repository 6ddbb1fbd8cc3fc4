package streamtest

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// Send writes a record to the input topic t and processes it before returning. k is the key, which determines the
// partition, v is the value, and at is the timestamp. An empty string is a valid key; use [Driver.SendBytes] for a null
// key.
func (d *Driver) Send[K, V any](t stream.Topic[K, V], k K, v V, at time.Time) {
	d.t.Helper()
	d.SendRecord(t, stream.Record[K, V]{Key: k, Value: v, Time: at})
}

// SendRecord writes the record r to the input topic t and processes it before returning. Use it to send headers or a
// tombstone, or to choose the partition with r.Origin.Partition.
//
// If r.Origin is zero, the topic's partitioner chooses the partition. To select partition 0, therefore, also set
// r.Origin.Topic.
func (d *Driver) SendRecord[K, V any](t stream.Topic[K, V], r stream.Record[K, V]) {
	d.t.Helper()
	d.send(encode(d.t, &d.opts, t, r))
}

// encode serializes and partitions a record as a producer would.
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
	headers := operator.SchemaHeadersOf(t.Key, t.Value).Remove(cloneHeaders(r.Headers))
	return &kgo.Record{Topic: t.Name, Partition: partition, Key: key, Value: value, Timestamp: r.Time, Headers: headers}
}

// partitionOf applies the topic's partitioner to a record.
func partitionOf[K, V any](t stream.Topic[K, V], r stream.Record[K, V], key []byte, n int32) int32 {
	custom := hooks.PartitionerOf(t)
	switch {
	case custom == nil:
		by := flow.Partitioner(t.Partitioner)
		return by.Place(by.Part(key, serde.WindowBytes(t.Key)), n)
	case custom.Scatters:
		return int32(custom.By.(func(stream.Record[K, V], int) int)(r, int(n)))
	}
	return int32(custom.By.(func(K, int) int)(r.Key, int(n)))
}

// SendBytes writes an already encoded record to the given partition of an input topic and processes it before
// returning. at is the record's timestamp. A nil key is a null key, and a nil value is a tombstone.
func (d *Driver) SendBytes(topic string, partition int, key, value []byte, at time.Time) {
	d.t.Helper()
	d.send(&kgo.Record{Topic: topic, Partition: int32(partition), Key: clone(key), Value: clone(value), Timestamp: at})
}

// Backlog calls send, and processes the records that it sends only after it has returned. The app then finds them all in its
// topics at once, as after downtime or when it first starts, and reads its inputs in event-time order instead of the order
// of the calls. The whole backlog is one step. send must not call methods other than those that send records, and then
// [Driver.Finish]. With that, the app knows the end of its input from the start, as in App.RunUntilEnd, so that a partition that has
// ended holds back no timer.
func (d *Driver) Backlog(send func()) {
	d.t.Helper()
	wasBounded := d.bounded
	d.inBacklog = true
	send()
	d.inBacklog = false
	for _, w := range d.workers {
		w.beginBacklog()
	}
	if d.bounded && !wasBounded {
		d.runToEnd()
	}
	d.finishStep()
}

// noTimestamp is Kafka's marker for a missing timestamp.
var noTimestamp = time.UnixMilli(-1)

func (d *Driver) send(r *kgo.Record) {
	d.t.Helper()
	d.subscribeIfMatched(r.Topic)
	if !d.layout.reads(r.Topic) && !flow.IsRedriven(r) { // a dead letter may come from a repartition topic
		d.t.Fatalf("streamtest: the topology does not read topic %s", r.Topic)
	}
	topic, err := d.broker.topic(r.Topic)
	if err != nil {
		d.t.Fatalf("streamtest: %v", err)
	}
	if r.Partition < 0 || r.Partition >= topic.Topic.Partitions {
		d.t.Fatalf("streamtest: topic %s has %d partitions, so partition %d does not exist; see Partitions",
			r.Topic, topic.Topic.Partitions, r.Partition)
	}
	if ms := time.UnixMilli(r.Timestamp.UnixMilli()); ms != noTimestamp || r.Timestamp.Equal(noTimestamp) {
		r.Timestamp = ms // truncate, unless that would turn a real time into noTimestamp
	}
	d.sent = append(d.sent, r)
	if log := topic.partitions[r.Partition]; d.opts.transactional {
		aborted := *r
		d.broker.transact(log, &aborted, false)
		d.broker.transact(log, r, true)
	} else {
		d.broker.append(log, r, nil)
	}
	if !d.inBacklog {
		d.finishStep()
	}
}

// resend sends the last n records of a partition again.
func (d *Driver) resend(at topicPartition, n int) {
	d.t.Helper()
	sent := slices.DeleteFunc(d.broker.log(at.topic, at.partition).read(0), func(r *kgo.Record) bool { return r.Attrs.IsControl() })
	for _, r := range sent[max(0, len(sent)-n):] {
		copied := *r
		d.send(&copied)
	}
}
