package streamtest

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
)

// An Input collects the test records for [Shuffle], which may reorder them. Records of the same partition keep their
// order.
type Input struct {
	t      testing.TB
	opts   *options
	steps  []step
	phases []phase // separated by calls to Then
}

// A step is one recorded Send, Advance or Sleep call.
type step struct {
	text string
	at   topicPartition // destination, if the step sends a record
	do   func(d *Driver)
}

// A phase holds one queue of step indexes per partition. The queues may be interleaved in any way.
type phase []queue

type queue struct {
	at    topicPartition
	steps []int
}

// Send adds a record for topic t to the input of a [Shuffle] test. k is the key, which determines the partition, v is
// the value, and at is the timestamp. Shuffle delivers the record later, in varying order relative to records of other
// partitions.
func (in *Input) Send[K, V any](t stream.Topic[K, V], k K, v V, at time.Time) {
	in.t.Helper()
	in.SendRecord(t, stream.Record[K, V]{Key: k, Value: v, Time: at})
}

// SendRecord adds the record r for topic t to the input of a [Shuffle] test. Use it to send headers or a tombstone, or
// to choose the partition with r.Origin. Shuffle delivers the record later, in varying order relative to records of
// other partitions.
func (in *Input) SendRecord[K, V any](t stream.Topic[K, V], r stream.Record[K, V]) {
	in.t.Helper()
	value := fmt.Sprintf("%+v", r.Value)
	if r.Deleted {
		value = "deleted"
	}
	in.send(encode(in.t, in.opts, t, r), fmt.Sprintf("%v: %s", r.Key, value))
}

// SendBytes adds an already encoded record for the given topic partition to the input of a [Shuffle] test. at is the
// record's timestamp. A nil key is a null key, and a nil value is a tombstone.
func (in *Input) SendBytes(topic string, partition int, key, value []byte, at time.Time) {
	in.send(&kgo.Record{Topic: topic, Partition: int32(partition), Key: key, Value: value, Timestamp: at}, fmt.Sprintf("%q: %q", key, value))
}

func (in *Input) send(r *kgo.Record, text string) {
	in.add(step{
		text: fmt.Sprintf("%v %s @ %s", topicPartition{r.Topic, r.Partition}, text, r.Timestamp.UTC().Format("2006-01-02 15:04:05.999")),
		at:   topicPartition{r.Topic, r.Partition},
		do: func(d *Driver) {
			copied := *r
			d.send(&copied)
		},
	})
}

// Then adds an ordering barrier to a [Shuffle] test: all records sent before the call are delivered before any record
// sent after it. Use Then when results legitimately depend on arrival order, for example to fill a table before sending
// the stream that is joined with it.
func (in *Input) Then() { in.phases = append(in.phases, nil) }

// Advance adds a step to a [Shuffle] test that moves the watermark of every source partition to the time at, closing
// the windows that are due. Records are not reordered across this step.
func (in *Input) Advance(at time.Time) {
	in.addBarrier(step{text: "advance to " + at.UTC().Format(time.RFC3339Nano), do: func(d *Driver) { d.Advance(at) }})
}

// Sleep adds a step to a [Shuffle] test that advances the simulated wall clock by p, firing wall-clock timers and idle
// timeouts that are due. Records are not reordered across this step.
func (in *Input) Sleep(p time.Duration) {
	in.addBarrier(step{text: "sleep " + p.String(), do: func(d *Driver) { d.Sleep(p) }})
}

func (in *Input) addBarrier(s step) {
	in.Then()
	in.add(s)
	in.Then()
}

func (in *Input) add(s step) {
	if len(in.phases) == 0 {
		in.Then()
	}
	number, last := len(in.steps), &in.phases[len(in.phases)-1]
	in.steps = append(in.steps, s)
	for i := range *last {
		if q := &(*last)[i]; q.at == s.at {
			q.steps = append(q.steps, number)
			return
		}
	}
	*last = append(*last, queue{s.at, []int{number}})
}

// all returns the indexes of all steps.
func (in *Input) all() (list []int) {
	for i := range in.steps {
		list = append(list, i)
	}
	return list
}
