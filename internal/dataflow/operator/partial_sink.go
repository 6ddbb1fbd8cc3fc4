package operator

import (
	"encoding/binary"
	"fmt"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
)

// A partialSender marks the records that a foldBuffer emits to a repartition sink as partial aggregates.
type partialSender struct {
	target *flow.PartialTarget
	stamp  []byte
}

func (s *partialSender) begin(c *flow.Context, records int64) {
	s.stamp = flow.PartialStamp{PartialID: s.target.ID, Records: records}.Append(s.stamp[:0])
	c.Env.Partials.Sending = s.stamp
}

// end handles a partial aggregate that the sink has rejected, for example as too large. It cannot be split, but its input is not
// committed yet, so the task can start again and send the records.
func (s *partialSender) end(c *flow.Context) {
	if c.Env.Partials.Sending = nil; c.Err != nil && !flow.IsTransient(c.Err) {
		s.target.Failed.Store(true)
		c.Err = serde.Temporary(fmt.Errorf("cannot send a partial aggregate of %s, so this instance sends the records to the repartition "+
			"topic without aggregating them from now on, which can lower throughput but loses no record: %w",
			c.Env.Names[s.target.Node], c.Err))
	}
}

// A PartialSpec describes the aggregation for which a repartition sink combines.
type PartialSpec struct {
	Target  *flow.PartialTarget
	Windows *windowdef.Fixed // nil if it has none
	// Atomic says that a failed Add leaves the accumulator unchanged. The record is then sent as it is, because a partial sum can overflow
	// although the total does not.
	Atomic bool
}

// A partialSink is the part of a combining repartition sink that is not generic.
type partialSink struct {
	PartialSpec
	*foldBuffer
	sink  Sink[[]byte, []byte]
	value []byte // scratch
	seen  int
}

type partialRow[A any] struct {
	fold
	a A
}

// CombiningSink creates a task's repartition sink that sends partial aggregates. raw sends the records that it does not fold.
//
//go:noinline
func CombiningSink[K, V, A any](t *flow.Env, spec PartialSpec, raw *Sink[K, V], add AddFunc[V, A], value serde.Serde[A]) flow.Push[K, V] {
	var rows []partialRow[A]
	s := newPartialSink(t, spec, &rows, raw.Node, raw.Topic, raw.Partitioner, raw.Window)
	s.at = func(i int) *fold {
		if i == len(rows) {
			rows = append(rows, partialRow[A]{})
		}
		return &rows[i].fold
	}
	s.emit = func(c *flow.Context, i int) {
		encoded, err := value.Append(s.value[:0], rows[i].a)
		rows[i].a = *new(A)
		s.send(c, encoded, err)
	}
	tryAdd := func(c *flow.Context, r *partialRow[A], v V) (ok bool) {
		defer s.endAdd(s.beginAdd(c), &ok)
		r.a = add(r.a, v, c.Time, r.records > 0)
		return true
	}
	return func(c *flow.Context, k K, v V) {
		i := -1
		if !c.Deleted && !c.NullKey && s.mode() != flow.Off {
			key, err := raw.Key.Append(s.key[:0], k)
			if i = s.admit(c, key, err); i >= 0 && s.isSampled() {
				s.value, _ = raw.Value.Append(s.value[:0], v)
				s.sample(len(key))
			}
		}
		if i >= 0 && tryAdd(c, &rows[i], v) {
			s.added(c, i, &rows[i].fold)
		} else {
			raw.Push(c, k, v)
		}
	}
}

//go:noinline
func newPartialSink(t *flow.Env, spec PartialSpec, rows any, node int32, topic *flow.Topic, p flow.Partitioner, window int) *partialSink {
	return &partialSink{PartialSpec: spec, foldBuffer: newFoldBuffer(t, node, rows, spec.Target), sink: Sink[[]byte, []byte]{
		Node: node, Policy: stopPolicy, Key: serde.Bytes, Value: serde.Bytes, Partitioner: p, Topic: topic, Internal: true, Window: window,
	}}
}

// admit returns the row of the current record, or -1 if the record must be sent as it is: because the error policy applies to it, or
// because it is late for one of its windows. The carried watermark decides that, so the sender knows.
func (s *partialSink) admit(c *flow.Context, key []byte, keyErr error) int {
	if keyErr != nil {
		return -1
	}
	if _, rejection := s.sink.checkLimits(c, s.sink.Topic, flow.Bytes(key), nil); rejection != nil {
		return -1
	}
	if s.key = key; s.Windows != nil {
		first := s.Windows.First(c.Time)
		if s.Windows.Late(first, c.Carried) {
			return -1
		}
		// Both starts grow with the time, so their sum identifies the set of windows.
		s.key = binary.BigEndian.AppendUint64(key, uint64(first+s.Windows.Last(c.Time)))
	}
	return s.rowOf(len(key))
}

// isSampled reports whether the bypass needs the encoded size of the current record.
func (s *partialSink) isSampled() bool {
	const oneIn = minTrialRecords / 4
	s.seen++
	return s.seen%oneIn == 0 && s.current == flow.Buffered
}

// sample notes the size of the record whose value is in s.value.
func (s *partialSink) sample(keyBytes int) {
	s.samples++
	s.sampleBytes += int64(recordOverhead + keyBytes + len(s.value))
}

func (s *partialSink) beginAdd(c *flow.Context) (stopWatch func()) {
	if c.Operator = int32(s.Target.Node); c.Env.Watch != nil {
		return c.Env.Watch.Time(c.Operator)
	}
	return nil
}

// endAdd must be deferred.
func (s *partialSink) endAdd(stopWatch func(), ok *bool) {
	if stopWatch != nil {
		stopWatch()
	}
	if !*ok && s.Atomic {
		_ = recover() // the aggregation reports the failure, if it recurs there
	}
}

func (s *partialSink) send(c *flow.Context, value []byte, err error) {
	if s.value = value; err != nil {
		c.Fail(err)
		return
	}
	if s.current == flow.Buffered {
		s.rowBytes += int64(recordOverhead + len(s.partials.stamp) + len(c.RawKey) + len(value))
	}
	s.sink.Push(c, c.RawKey, value)
}
