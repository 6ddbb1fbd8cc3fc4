package task

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// A progressSummary is compared between commits to detect whether a task has made progress.
type progressSummary struct {
	positions int64 // see inputSet.consumed
	watermark int64
	fired     int64
	inputs    int64 // hash of the inputs' watermarks and idle flags
}

func (t *Task) summarize() progressSummary {
	m := progressSummary{positions: t.consumed(), watermark: t.merge.Watermark(), fired: t.fired}
	for _, s := range t.early {
		m.inputs = (m.inputs*31+s.merge.Watermark())*31 + s.fired
	}
	for _, in := range t.inputs {
		m.inputs = m.inputs*31 + in.Watermark()
		if in.Idle() {
			m.inputs++
		}
	}
	return m
}

// Changed reports whether the task has uncommitted progress.
func (t *Task) Changed() bool {
	return t.Firing() && !t.suspended || t.watermarkSent || t.mustCommit || t.summarize() != t.committed
}

// Flush implements checkpoint.Participant. Operators are flushed upstream first, so that the effects of their updates
// are flushed too.
func (t *Task) Flush(commit int64) (err error) {
	defer t.recoverPanic(&err)
	if t.meter != nil {
		defer t.meter.addBusy(time.Now())
	}
	for _, o := range t.ops {
		if err := o.Flush(&t.ctx, commit, o.watermark()); err != nil {
			return fmt.Errorf("task %v: %w", t.ID, err)
		}
		if t.ctx.Err != nil {
			return t.ctx.Err
		}
	}
	if len(t.limits) > 0 { // the watermark records of this commit need not wait for the flushed updates
		t.updateFired()
	}
	return nil
}

// Begin starts a commit interval. All flushes in the interval, including early ones, use the given commit number.
func (t *Task) Begin(commit int64) { t.interval = commit }

// Offsets implements checkpoint.Participant. A task that made any progress commits all its inputs, even unchanged ones,
// so that the group generation fences it if it is a zombie.
func (t *Task) Offsets() ([]checkpoint.Offset, error) {
	if !t.Changed() {
		return nil, nil
	}
	frontiers := t.frontiers()
	offsets := make([]checkpoint.Offset, 0, len(t.inputs))
	for i, in := range t.inputs {
		s := t.stages[in.stage]
		at := t.commitWatermark(s)
		m := checkpoint.Meta{Partition: t.committedWatermarkOf(in), Task: at, Fired: min(s.fired, at), Idle: in.Idle(), Frontiers: frontiers}
		m.Topic, m.Partitions = t.cfg.Committed[i].Meta.Topic, t.cfg.Committed[i].Meta.Partitions
		if t.firing {
			for _, o := range t.ops {
				if o.log == nil {
					continue
				}
				p := o.Progress()
				m.Stores = append(m.Stores, checkpoint.StoreProgress{Store: o.node.Name, Closed: p.Closed, After: p.After})
			}
		}
		m.Order = t.order.metadata(in, t.OrderTime())
		offset, epoch := in.kind.position()
		offsets = append(offsets, checkpoint.Offset{Topic: in.Topic, Partition: in.Partition, Offset: offset, Epoch: epoch, Meta: m})
	}
	return offsets, nil
}

// MarkWatermarkSent records that the transaction contains a watermark record from this task, which must therefore
// commit offsets to be fenced.
func (t *Task) MarkWatermarkSent() { t.watermarkSent = true }

// MayCommit reports whether the task's progress fits in the offset metadata. If window closing was interrupted at a
// very long key, it must continue before the task can commit.
func (t *Task) MayCommit() bool {
	if !t.firing {
		return true
	}
	offsets, err := t.Offsets()
	if err != nil {
		return false
	}
	for _, o := range offsets {
		if _, err := o.Meta.Encode(); errors.Is(err, checkpoint.ErrMetaTooLong) {
			return false
		}
	}
	return true
}

// commitWatermark returns the watermark to commit for a stage. A bounded run ends with an infinite watermark; the close
// time of the last closed or closing window is committed instead, so that a later run can open new windows.
func (t *Task) commitWatermark(s *stage) int64 {
	if t.untimed {
		return watermark.None
	}
	w := s.merge.Watermark()
	if w != watermark.Infinite {
		return w
	}
	w = watermark.None
	for _, in := range t.sources {
		if in.stage == s.number {
			w = max(w, in.own.Watermark())
		}
	}
	for _, o := range t.ops {
		if o.stage != s {
			continue
		}
		if c := o.Progress().Closed; c != watermark.None {
			w = max(w, ahead(c, o.delay))
		}
		if r := o.Resume(); r != watermark.None {
			w = max(w, ahead(r, o.delay))
		}
	}
	return w
}

// Committed implements checkpoint.Participant.
func (t *Task) Committed(commit, wall int64) {
	t.committed, t.watermarkSent, t.mustCommit = t.summarize(), false, false
	t.noteCommitted()
	for _, h := range t.limits {
		h.committed = h.fired()
	}
	positions := t.positions()
	for _, o := range t.ops {
		if o.log == nil {
			continue
		}
		if m, ok := t.cfg.Out.(Marker); ok {
			o.log.part.Reach(m.Mark(o.log.topic, t.ID.Partition))
		}
		o.log.part.Passed(flow.Behind(min(t.commitWatermark(o.stage), o.limit.current()), o.delay), positions)
		o.Committed(commit, state.Position{Offset: max(t.cfg.Out.End(o.log.topic, t.ID.Partition), 0), Wall: wall})
	}
}

// Show publishes the committed rows of queried stores and reports whether another call is needed to finish. The task
// must have no uncommitted changes.
func (t *Task) Show() (more bool) {
	for _, o := range t.ops {
		if o.log != nil {
			more = o.Show() || more
		}
	}
	return more
}

// WriteBehind writes to Pebble up to limit rows that have been pending since commit number due, and returns the count.
// No row may be dirty.
func (t *Task) WriteBehind(due int64, limit int) (int, error) {
	n := 0
	for _, o := range t.ops {
		wrote, err := o.WriteBehind(due, limit-n)
		if n += wrote; err != nil || n >= limit {
			return n, err
		}
	}
	return n, nil
}

// Unwritten returns the number of committed rows not yet written to Pebble.
func (t *Task) Unwritten() (n int) {
	for _, o := range t.ops {
		n += o.Unwritten()
	}
	return n
}

// EachStore calls f with the declared name and the cache of each store of the task.
func (t *Task) EachStore(f func(store string, cache flow.Cache)) {
	for _, o := range t.ops {
		if o.log != nil {
			f(o.node.Declared(), o)
		}
	}
}

// Bytes returns the approximate memory usage of the task's caches.
func (t *Task) Bytes() (n int64) {
	for _, o := range t.ops {
		n += o.Bytes()
	}
	return n
}

// IsStateless reports whether the task holds nothing that a commit must flush.
func (t *Task) IsStateless() bool { return len(t.ops) == 0 }

// Dirty returns the number of rows changed since the last flush.
func (t *Task) Dirty() (n int) {
	for _, o := range t.ops {
		n += o.Dirty()
	}
	return n
}

// Evict frees n bytes of the task's caches, if it can.
func (t *Task) Evict(n int64) error {
	for _, o := range t.ops {
		if n <= 0 {
			break
		}
		freed, err := o.Evict(n)
		if err != nil {
			return err
		}
		n -= freed
	}
	return nil
}

// TakeDrops returns and resets the counts of dropped records, by operator and reason.
func (t *Task) TakeDrops() map[flow.DropKey]int64 {
	d := t.flow.Drops
	t.flow.Drops, t.lateTotal = map[flow.DropKey]int64{}, countLate(t.lateTotal, d)
	return d
}

// TakeMisses returns and resets the counts of lookups that found no row, by node.
func (t *Task) TakeMisses() (misses map[int32]int64) {
	for node, n := range t.flow.Misses {
		if n == 0 {
			continue
		}
		if misses == nil {
			misses = map[int32]int64{}
		}
		misses[int32(node)], t.flow.Misses[node] = n, 0
	}
	return misses
}

// TakeDeadLetters returns and resets the counts of dead letters, by topic.
func (t *Task) TakeDeadLetters() map[string]int64 {
	if len(t.flow.DeadLetters) == 0 {
		return nil
	}
	l := t.flow.DeadLetters
	t.flow.DeadLetters = map[string]int64{}
	return l
}

// NeededFrom calls f with each changelog that is purged by advancing its log start offset, and the first offset needed
// to restore the last commit. After a bounded run, that is the first offset that the next run needs.
func (t *Task) NeededFrom(f func(topic string, from int64)) {
	for _, o := range t.ops {
		fired := min(o.stage.firedAtCommit, o.limit.firedAtCommit(), t.commitWatermark(o.stage))
		if from, ok := o.NeededFrom(flow.Behind(fired, o.delay)); ok {
			f(o.log.topic.Name, from)
		}
	}
}

// Rows calls f for every row of the named store, including uncommitted changes, and reports whether the task has that
// store. A state variable is named "processor.variable".
func (t *Task) Rows(store string, f func(key any, w window.Span, value any) bool) (bool, error) {
	for _, o := range t.ops {
		if o.node.Name == store {
			return true, o.Each(f)
		}
		variable, ok := strings.CutPrefix(store, o.node.Name+".")
		if p, has := o.Stateful.(flow.VariableStore); ok && has {
			return true, p.EachOf(variable, f)
		}
	}
	return false, nil
}
