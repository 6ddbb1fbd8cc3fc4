package task

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/watermark"
)

// A record that cancels a wall-clock timer may have arrived in time while the task was not running. Restored timers
// therefore wait until the task has caught up: it has processed each input up to the end offset that it saw when it opened.
// The record may also still be upstream of a repartition topic, so watermark records list the writers that have not caught
// up themselves, as uvarint task numbers in the value of their header.

// catchUpWarnAfter is how long timers wait before that is logged, and the time between such warnings, in ms.
const catchUpWarnAfter = 60_000

// A catchUp is the state of a task's wall-clock timers while it catches up.
type catchUp struct {
	from   int64            // timers for this time or later wait; MaxInt64 if none does
	warnAt int64            // wall-clock time of the next warning
	feeds  map[int][]*Input // by repartition sink: the inputs whose records reach it
}

// A backlog is what an input must process to have caught up.
type backlog struct {
	end     int64
	writers map[int32]bool // of a repartition topic: tasks that have yet to report, beyond end, that they have caught up
}

func hasWallTimers(n *graph.Node) bool {
	if n.Store == nil {
		return false
	}
	for _, p := range n.Store.Pieces {
		if strings.HasPrefix(p.Kind, "wall-") {
			return true
		}
	}
	return false
}

// beginCatchUp is called once the deadlines of the restored timers are known.
func (t *Task) beginCatchUp() {
	t.catchUp.from = math.MaxInt64
	if t.cfg.Ends == nil || !slices.ContainsFunc(t.cfg.Plan.Nodes, hasWallTimers) {
		return
	}
	t.catchUp = catchUp{from: t.wallDeadline, warnAt: t.clock + catchUpWarnAfter, feeds: map[int][]*Input{}}
	for i, in := range t.inputs {
		in.backlog.end = t.cfg.Ends[i]
		if in.Internal {
			in.backlog.writers = map[int32]bool{}
			for w := range t.cfg.Upstream(in.Topic) {
				in.backlog.writers[w] = true
			}
		}
		reached := t.sub.Reached(t.cfg.Plan.Nodes[in.node], func(*graph.Node) bool { return false })
		for _, sink := range t.sub.Repartitions {
			if reached[sink.ID] != nil {
				t.catchUp.feeds[sink.ID] = append(t.catchUp.feeds[sink.ID], in)
			}
		}
	}
}

func (in *Input) catchingUp() bool {
	return (in.Position() < in.backlog.end || len(in.backlog.writers) > 0) && !in.done && in.Watermark() != watermark.Infinite
}

// wallClock returns the time up to which wall-clock timers may fire.
func (t *Task) wallClock() int64 {
	if t.clock >= t.catchUp.from && slices.ContainsFunc(t.inputs, (*Input).catchingUp) {
		return max(t.catchUp.from, math.MinInt64+1) - 1
	}
	return cmp.Or(t.wall.lastDue, t.clock)
}

func (t *Task) wallDue() bool { return t.wallDeadline <= t.clock && t.wallDeadline <= t.wallClock() }

// endCatchUp runs before timers fire. If the restored ones are among them, it delivers the part of the backlog that
// operators still buffer: results of asynchronous calls, and table updates.
func (t *Task) endCatchUp() error {
	if t.wallClock() < t.catchUp.from {
		return nil
	}
	t.catchUp.from = math.MaxInt64
	for _, o := range t.ops {
		if !hasWallTimers(o.node) {
			continue
		}
		if err := t.flushEarly(o.flushFirst); err != nil {
			return err
		}
	}
	return nil
}

func (t *Task) warnOfWaitingTimers() {
	if t.wallDeadline > t.clock || t.clock < t.catchUp.warnAt || t.wallDue() || t.wall.lastDue != 0 {
		return
	}
	t.catchUp.warnAt = t.clock + catchUpWarnAfter
	in := t.inputs[slices.IndexFunc(t.inputs, (*Input).catchingUp)]
	t.flow.Log.Warn("overdue wall-clock timers are delayed until the task has processed its startup backlog",
		"task", t.ID, "topic", in.Topic, "partition", in.Partition, "offset", in.next, "end_offset", in.backlog.end,
		"upstream_tasks_catching_up", len(in.backlog.writers))
}

// writersCatchingUp encodes which writers of a repartition topic have not caught up; nil if all have.
func writersCatchingUp(writers []*Task, sink int) (list []byte) {
	for _, t := range writers {
		if slices.ContainsFunc(t.catchUp.feeds[sink], (*Input).catchingUp) {
			list = binary.AppendUvarint(list, uint64(t.ID.Partition))
		}
	}
	return list
}

// observe removes the writers that have caught up according to a watermark record.
func (b *backlog) observe(r *kgo.Record, writers []watermark.Progress) error {
	if len(b.writers) == 0 || r.Offset < b.end {
		return nil
	}
	var behind []uint64
	for list := r.Headers[0].Value; len(list) > 0; {
		w, n := binary.Uvarint(list)
		if n <= 0 {
			return fmt.Errorf("watermark record header %s is not a list of task numbers", flow.ControlHeader)
		}
		behind, list = append(behind, w), list[n:]
	}
	for _, w := range writers {
		if !slices.Contains(behind, uint64(w.Task)) {
			delete(b.writers, w.Task)
		}
	}
	return nil
}
