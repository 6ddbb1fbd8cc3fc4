package scheduler

import (
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A summary is compared between commits to detect whether event time has moved.
type summary struct {
	watermark int64
	fired     int64
	others    int64 // hash of the early stages, and of the inputs' watermarks and idle flags
}

func (s *Scheduler) summarize() summary {
	m := summary{watermark: s.merge.Watermark(), fired: s.fired}
	for _, st := range s.early {
		m.others = (m.others*31+st.merge.Watermark())*31 + st.fired
	}
	for _, in := range s.inputs {
		m.others = m.others*31 + in.Watermark()
		if in.Idle() {
			m.others++
		}
	}
	return m
}

// Changed reports whether event time has moved, or something has fired, since the last commit.
func (s *Scheduler) Changed() bool { return s.mustCommit || s.summarize() != s.committed }

// Flush flushes the operators upstream first, so that the effects of their updates are flushed too.
func (s *Scheduler) Flush(commit int64) error {
	for _, o := range s.ops {
		if _, err := s.fireResult(false, o.Flush(s.ctx, commit, o.watermark())); err != nil {
			return err
		}
	}
	if len(s.limits) > 0 { // the watermark records of this commit need not wait for the flushed updates
		s.updateFired()
	}
	return nil
}

// Checkpoint sets the event-time progress in the metadata of the offsets, which are by input.
func (s *Scheduler) Checkpoint(offsets []checkpoint.Offset) {
	frontiers := s.frontiers()
	var interrupted []checkpoint.StoreProgress
	for _, o := range s.ops {
		if o.hasStore && s.InStep() {
			p := o.Progress()
			interrupted = append(interrupted, checkpoint.StoreProgress{Store: o.node.Name, Closed: p.Closed, After: p.After})
		}
	}
	for i, in := range s.inputs {
		m, st := &offsets[i].Meta, s.stages[in.stage]
		m.Partition, m.Idle, m.Task = in.Watermark(), in.Idle(), s.commitWatermark(st)
		m.Fired, m.Frontiers, m.Stores = min(st.fired, m.Task), frontiers, interrupted
		if s.IsEndUndecided() && !in.isSource() { // another restart must leave the end undecided too
			m.Partition = eventtime.Infinite
		}
	}
}

// commitWatermark returns the watermark to commit for a stage. A bounded run ends with an infinite watermark; the close
// time of the last closed or closing window is committed instead, so that a later run can open new windows.
func (s *Scheduler) commitWatermark(st *stage) int64 {
	if s.untimed {
		return eventtime.None
	}
	w := st.merge.Watermark()
	if w != eventtime.Infinite {
		return w
	}
	w = eventtime.None
	for _, in := range s.inputs {
		if in.isSource() && in.stage == st.number {
			w = max(w, in.Watermark())
		}
	}
	for _, o := range s.ops {
		if o.stage != st {
			continue
		}
		if c := o.Progress().Closed; c != eventtime.None {
			w = max(w, ahead(c, o.delay))
		}
		if r := o.Resume(); r != eventtime.None {
			w = max(w, ahead(r, o.delay))
		}
	}
	return w
}

// Begin starts a commit interval. All flushes in the interval, including early ones, use the given commit number.
func (s *Scheduler) Begin(commit int64) { s.interval = commit }

// Committed notes that the last Checkpoint has been committed.
func (s *Scheduler) Committed() {
	s.committed, s.mustCommit = s.summarize(), false
	for _, st := range s.stages {
		st.firedAtCommit = st.fired
	}
	for _, l := range s.limits {
		l.committed = l.fired()
	}
}

// CommitWatermarkOf returns the watermark of an operator's input that a commit stands for.
func (s *Scheduler) CommitWatermarkOf(o *Operator) int64 {
	return flow.Behind(min(s.commitWatermark(o.stage), o.limit.current()), o.delay)
}

// FiredAtCommit returns the watermark of an operator's input up to which it had fired at the last commit.
func (s *Scheduler) FiredAtCommit(o *Operator) int64 {
	return flow.Behind(min(o.stage.firedAtCommit, o.limit.firedAtCommit(), s.commitWatermark(o.stage)), o.delay)
}
