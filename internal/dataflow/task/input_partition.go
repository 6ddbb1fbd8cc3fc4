package task

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/watermark"
)

// An Input is one topic partition that a task reads.
type Input struct {
	Topic     string
	Partition int32
	Internal  bool // a repartition topic

	index      int // in Task.inputs
	node       int
	stage      int
	loops      bool  // see graph.Node.Loops
	flushFirst []*op // buffering operators to flush before processing a record
	source     flow.Source
	strategy   watermark.Strategy
	own        *watermark.Partition // source topics only: watermark derived from event times
	writers    *repartition.Writers // repartition topics only: watermarks reported by upstream tasks
	idle       *watermark.Idleness

	idleTimeout int64 // see graph.Plan.IdleTimeout

	untimedTombstones bool // see graph.Plan.HasUntimedTombstones
	ahead             lookahead
	maxAhead          int // see LimitLookahead; 0 for no limit

	ms     int64 // event time of the next record
	timed  bool  // ms is known
	queue  []*kgo.Record
	head   int
	next   int64    // offset of the next record to take from the queue
	epoch  int32    // leader epoch of the previous record; -1 if unknown
	before struct { // position before the last pop
		next  int64
		epoch int32
	}
	fetched  int64 // offset of the next record to queue
	copied   int64 // queued records below this offset are copies; see CopyQueued
	end      int64 // latest known end offset
	received bool  // a record with an event time was processed since the last idleness check
	done     bool  // it has reached a final limit

	inputRank
	laneReader

	limit      Limit
	backlogEnd int64 // see catchUp
	future     futureCheck
	movedBy    Mover // source topics only

	Paused bool // fetching is paused; see UpdateBackpressure

	read   int64     // records since the last commit, for metrics
	newest time.Time // timestamp of the last processed record
}

// TakeRead returns how many records were processed since it was last called, and
// the timestamp of the last.
func (in *Input) TakeRead() (n int64, newest time.Time) {
	n, in.read = in.read, 0
	return n, in.newest
}

// Read returns the number of records processed since TakeRead was last called on each input.
func (t *Task) Read() (n int64) {
	for _, in := range t.inputs {
		n += in.read
	}
	return n
}

// Position returns the offset of the first record that has not been processed.
func (in *Input) Position() int64 {
	offset, _ := in.position()
	return offset
}

// position returns the offset and the leader epoch to commit.
func (in *Input) position() (offset int64, epoch int32) {
	if in.lanes.Len() > 0 {
		return in.lanes.Oldest()
	}
	return in.next, in.epoch
}

// FetchPosition returns where fetching continues. Its leader epoch is known only if all fetched records have been processed.
func (in *Input) FetchPosition() kgo.EpochOffset {
	if in.next != in.fetched {
		return kgo.EpochOffset{Epoch: -1, Offset: in.fetched}
	}
	return kgo.EpochOffset{Epoch: in.epoch, Offset: in.fetched}
}

// End returns the partition's latest known end offset.
func (in *Input) End() int64 { return in.end }

// Queued returns the number of fetched records that await processing, apart from those in lanes.
func (in *Input) Queued() int { return len(in.queue) - in.head }

// Unfetched returns the number of offsets that are known to follow those that were queued.
func (in *Input) Unfetched() int64 {
	if in.done {
		return 0
	}
	return in.end - in.fetched
}

// spareQueueSlots is the capacity that CopyQueued leaves to an empty queue. It is small, because a worker can have thousands.
const spareQueueSlots = 256

// CopyQueued replaces the queued records by copies. A fetched record keeps its whole fetch response in memory, and a copy does not.
// It also shrinks the queues that were once much longer.
func (t *Task) CopyQueued() {
	for _, in := range t.inputs {
		for i := len(in.queue) - 1; i >= in.head && in.queue[i].Offset >= in.copied; i-- {
			in.queue[i] = copyRecord(in.queue[i])
		}
		in.copied = in.fetched
		in.timed = false // the time may stand for a transient error, which the source remembers by the address of the record
		if cap(in.queue) > 4*in.Queued()+spareQueueSlots {
			in.queue, in.head = append([]*kgo.Record(nil), in.queue[in.head:]...), 0
		}
	}
}

func copyRecord(r *kgo.Record) *kgo.Record {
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

// UpdateBackpressure sets Paused when more than limit records are queued and clears it below half of limit. It reports
// whether Paused changed. Only a negative limit pauses an input that needs more records to order those it has.
func (in *Input) UpdateBackpressure(limit int) bool {
	n := in.Queued()
	isFull := n > limit || in.Paused && n >= limit/2
	if in.Paused == (limit < 0 || isFull && !in.looksAhead()) {
		return false
	}
	in.Paused = !in.Paused
	return true
}

// Watermark returns the input's watermark.
func (in *Input) Watermark() int64 {
	if in.own != nil {
		return in.own.Watermark()
	}
	if in.lanes != nil {
		return min(in.writers.Watermark(), in.lanes.Watermark())
	}
	return in.writers.Watermark()
}

// Idle reports whether the input is confirmed to be idle, and has nothing to process.
func (in *Input) Idle() bool { return in.next >= in.end && !in.hasWithheld() && in.quiet() }

// quiet is like Idle, but ignores unprocessed offsets, which may turn out to hold no event time.
func (in *Input) quiet() bool {
	if in.own != nil {
		return in.idle.Idle()
	}
	return in.writers.Idle()
}

// add queues records. It ignores offsets that were already queued, which a fetch in flight during a seek may deliver
// again.
func (in *Input) add(recs []*kgo.Record, end int64) {
	if in.head >= len(in.queue)/2 { // reclaim space even if the queue never drains
		n := copy(in.queue, in.queue[in.head:])
		clear(in.queue[n:])
		in.queue, in.head = in.queue[:n], 0
	}
	in.queue = slices.Grow(in.queue, len(recs))
	for _, r := range recs {
		if r.Offset < in.fetched {
			continue
		}
		in.queue = append(in.queue, r)
		in.fetched = r.Offset + 1
	}
	in.end = max(in.end, end, in.fetched)
}

func (in *Input) peek() *kgo.Record { return in.queue[in.head] }

func (in *Input) pop() *kgo.Record {
	r := in.queue[in.head]
	in.timed = false
	in.queue[in.head] = nil
	in.head++
	in.before.next, in.before.epoch = in.next, in.epoch
	in.next, in.epoch = r.Offset+1, r.LeaderEpoch
	return r
}

// unpop undoes the last pop.
func (in *Input) unpop(r *kgo.Record) {
	in.head--
	in.queue[in.head] = r
	in.next, in.epoch = in.before.next, in.before.epoch
}

// NeedsRecords reports whether the input has nothing that its task could process before the next fetch.
func (in *Input) NeedsRecords() bool {
	return in.Queued() == 0 || in.looksAhead() && in.Unfetched() > 0
}

// awaitsFetch reports whether the queue is empty although the partition has more records.
func (in *Input) awaitsFetch() bool { return in.Queued() == 0 && in.Unfetched() > 0 }

func newInput(n *graph.Node, topic string, partition int32) *Input {
	return &Input{
		node: n.ID, Topic: topic, Partition: partition, Internal: n.Kind == graph.RepartitionSource, strategy: n.Reader.Strategy,
		movedBy: Mover{Time: watermark.None}, limit: NoLimit,
	}
}
