package task

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/watermark"
)

// An Input is one topic partition that a task reads.
type Input struct {
	Topic     string
	Partition int32
	Internal  bool // a repartition topic
	varies    bool // how many tasks write it

	node     int
	stage    int
	loops    bool  // see graph.Node.Loops
	first    []*op // which must have sent on what they hold back before a record comes in
	source   flow.Source
	strategy watermark.Strategy
	own      *watermark.Partition // of a source topic: what its records say
	up       *watermark.Upstreams // of a repartition topic: what its writers say
	idle     *watermark.Idleness

	ms     int64 // event time of the next record
	timed  bool  // ms is known
	queue  []*kgo.Record
	head   int
	next   int64    // offset of the next record to process: what is committed
	epoch  int32    // of the leader that wrote the record before it; -1 if it is not known
	before struct { // the last pop
		next  int64
		epoch int32
	}
	fetched int64 // offset of the next record to queue
	end     int64 // the partition's end as far as known
	last    int64 // where a bounded run ends; -1 in an unbounded one
	got     bool  // records since idleness was last looked at
	done    bool  // a bounded run has read it to its end

	backlog backlog
	future  futureCheck

	Held bool // it is not to be fetched for now: see Crowded

	read   int64     // records since the last commit, for metrics
	newest time.Time // of the last of them
}

// TakeRead returns how many records were processed since it was last called, and
// the timestamp of the last.
func (in *Input) TakeRead() (n int64, newest time.Time) {
	n, in.read = in.read, 0
	return n, in.newest
}

// Read is how many records were processed since their inputs' TakeRead.
func (t *Task) Read() (n int64) {
	for _, in := range t.inputs {
		n += in.read
	}
	return n
}

// Position is the offset of the next record to process.
func (in *Input) Position() int64 { return in.next }

// End is the partition's end offset as last heard.
func (in *Input) End() int64 { return in.end }

// Queued is the number of records waiting.
func (in *Input) Queued() int { return len(in.queue) - in.head }

// Crowded changes Held, and reports that it did, when more than enough records
// wait, and again when fewer than half of that do.
func (in *Input) Crowded(enough int) bool {
	if n := in.Queued(); in.Held == (n > enough || in.Held && n >= enough/2) {
		return false
	}
	in.Held = !in.Held
	return true
}

// Watermark is the input's watermark.
func (in *Input) Watermark() int64 {
	if in.own != nil {
		return in.own.Watermark()
	}
	return in.up.Watermark()
}

// Idle reports whether the input was proved to be idle.
func (in *Input) Idle() bool {
	if in.own != nil {
		return in.idle.Idle()
	}
	return in.up.Idle()
}

// add queues records. Those that were queued before are ignored: a fetch that
// was under way when offsets were set may still deliver them.
func (in *Input) add(recs []*kgo.Record, end int64) {
	if in.head >= len(in.queue)/2 { // what was processed makes room, even if the queue is never empty
		n := copy(in.queue, in.queue[in.head:])
		clear(in.queue[n:])
		in.queue, in.head = in.queue[:n], 0
	}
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

// time is the event time of the next record.
func (in *Input) time() int64 {
	if r := in.peek(); !in.timed {
		if in.timed, in.ms = true, r.Timestamp.UnixMilli(); !r.Attrs.IsControl() {
			in.ms = in.source.TimeOf(r)
		}
		// These have wall-clock timestamps, which would stall the later stages until all old input is processed.
		if in.loops && (r.Attrs.IsControl() || isControl(r)) {
			in.ms = watermark.None
		}
	}
	return in.ms
}

func (in *Input) pop() *kgo.Record {
	r := in.queue[in.head]
	in.timed = false
	in.queue[in.head] = nil
	in.head++
	in.before.next, in.before.epoch = in.next, in.epoch
	in.next, in.epoch = r.Offset+1, r.LeaderEpoch
	return r
}

// unpop puts the record back that was popped last.
func (in *Input) unpop(r *kgo.Record) {
	in.head--
	in.queue[in.head] = r
	in.next, in.epoch = in.before.next, in.before.epoch
}

// waits reports whether records are still to be had that are not queued yet.
func (in *Input) waits() bool { return in.Queued() == 0 && in.fetched < in.end && !in.done }

func isControl(r *kgo.Record) bool {
	return len(r.Headers) == 1 && r.Headers[0].Key == flow.ControlHeader
}

// hear takes a control record into account.
func (in *Input) hear(r *kgo.Record, tasks int32) error {
	ps, err := watermark.ParseControl(r.Value)
	if err == nil {
		err = in.backlog.observe(r, ps)
	}
	if err == nil {
		for _, p := range ps {
			if in.varies && p.Tasks > tasks { // topics that a pattern matched had more partitions, and are gone
				if p.Task >= tasks {
					continue
				}
				p.Tasks = tasks
			}
			if err = in.up.Hear(p); err != nil {
				break
			}
		}
	}
	if err != nil {
		return fmt.Errorf("%s, partition %d, offset %d: control record of %d upstream tasks: %w", r.Topic, r.Partition, r.Offset, tasks, err)
	}
	return nil
}

func newInput(n *graph.Node, topic string, partition int32) *Input {
	return &Input{
		node: n.ID, Topic: topic, Partition: partition, Internal: n.Kind == graph.RepartitionSource, strategy: n.Reader.Strategy, last: -1,
	}
}
