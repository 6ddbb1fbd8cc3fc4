package streamtest

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// Received commits and returns the records written to t since the previous call for that topic, in write order. Each
// record's Origin holds its partition and offset. The serdes of t must match those that the topology writes with.
func (d *Driver) Received[K, V any](t stream.Topic[K, V]) []stream.Record[K, V] {
	d.t.Helper()
	if err := d.layout.checkSerdes(t.Name, serde.Describe(t.Key), serde.Describe(t.Value)); err != nil {
		d.t.Fatalf("streamtest: %v", err)
	}
	d.commit()
	schemas := operator.SchemaHeadersOf(t.Key, t.Value)
	var list []stream.Record[K, V]
	for _, e := range d.unread(t.Name) {
		r := received[K, V](e.rec)
		var err error
		if e.rec.Key != nil {
			if r.Key, err = t.Key.Decode(schemas.Key(e.rec)); err != nil {
				d.t.Fatalf("streamtest: %s, partition %d, offset %d: cannot decode the key: %v", e.rec.Topic, e.rec.Partition, e.rec.Offset, err)
			}
		}
		if !r.Deleted {
			if r.Value, err = t.Value.Decode(schemas.Value(e.rec)); err != nil {
				d.t.Fatalf("streamtest: %s, partition %d, offset %d: cannot decode the value: %v", e.rec.Topic, e.rec.Partition, e.rec.Offset, err)
			}
		}
		list = append(list, r)
	}
	return list
}

// ReceivedBytes commits and returns the records written to topic since the test last read it, in write order and
// without decoding them. A nil key is a null key, and a nil value is a tombstone.
func (d *Driver) ReceivedBytes(topic string) []stream.Record[[]byte, []byte] {
	d.t.Helper()
	d.commit()
	var list []stream.Record[[]byte, []byte]
	for _, e := range d.unread(topic) {
		r := received[[]byte, []byte](e.rec)
		r.Key, r.Value = clone(e.rec.Key), clone(e.rec.Value)
		list = append(list, r)
	}
	return list
}

// received converts a Kafka record's metadata, leaving key and value unset.
func received[K, V any](r *kgo.Record) stream.Record[K, V] {
	return stream.Record[K, V]{
		Deleted: r.Value == nil, Time: r.Timestamp.UTC(), Headers: cloneHeaders(r.Headers),
		Origin: stream.Origin{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset},
	}
}

// Values commits and returns the values of the records written to topic t since the test last read it, in write order.
// A tombstone is returned as the zero value. Use [Driver.Received] to get keys and timestamps too.
func (d *Driver) Values[K, V any](t stream.Topic[K, V]) []V {
	d.t.Helper()
	var list []V
	for _, r := range d.Received(t) {
		list = append(list, r.Value)
	}
	return list
}

// Latest commits, reads the records written to topic t since the test last read it, and returns the last value of each
// key. Keys whose last record is a tombstone are omitted. Use it to check a table's updates.
func (d *Driver) Latest[K comparable, V any](t stream.Topic[K, V]) map[K]V {
	d.t.Helper()
	rows := map[K]V{}
	for _, r := range d.Received(t) {
		if rows[r.Key] = r.Value; r.Deleted {
			delete(rows, r.Key)
		}
	}
	return rows
}

// unread returns the committed records of a topic that were not returned
// before.
func (d *Driver) unread(topic string) []entry {
	t, err := d.broker.topic(topic)
	if err != nil {
		d.t.Fatalf("streamtest: %v", err)
	}
	var list []entry
	for _, p := range t.partitions {
		for _, e := range p.entries[:p.lastStableOffset()] {
			committed := e.txn == nil || e.txn.committed
			if committed && !e.rec.Attrs.IsControl() && e.order > d.received[topic] {
				list = append(list, e)
			}
		}
	}
	slices.SortFunc(list, func(a, b entry) int { return cmp.Compare(a.order, b.order) })
	if n := len(list); n > 0 {
		d.received[topic] = list[n-1].order
	}
	return list
}
