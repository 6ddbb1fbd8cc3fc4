package repartition

import (
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/idle"
)

// Writers is all that the reader of one partition knows about the tasks that write to it. It changes when the reader applies a watermark
// record, when Lanes read a stamp, and when the reader forgets what it knew. It answers four questions, each in its own file:
//
//   - What is the watermark of the partition?
//   - For which writer must a record wait?
//   - Up to when may wall-clock timers fire?
//   - Must the reader request reports?
//
// The answers are computed when a report arrives, and kept up to date for each record.
type Writers struct {
	cfg  WritersConfig
	rows table // it grows beyond cfg.Count for the lanes of writers that no longer exist

	watermark  int64
	watermarks minTree       // of countedWatermark
	order      *orderSummary // nil unless the reader has lanes
	timers     *timerSummary // nil unless the job has wall-clock timers

	current  Since
	requests requests

	// A task that opens cannot know whether a renewal was in progress, so its first watermark record begins one.
	renewal idle.Renewal
	// clock is the timestamp of the last watermark record, or eventtime.None. On the reader's own clock, a renewal could end while the
	// reports of the other writers are still unread. The writer that woke sends a record when the time is up.
	clock int64
}

// A WritersConfig describes the writers of a topic.
type WritersConfig struct {
	Count       int32
	CountVaries bool  // it depends on a topic pattern
	IsOrdered   bool  // see graph.Node.Ordered
	IdleTimeout int64 // in ms; see graph.Plan.IdleTimeout
	Watermark   int64 // the reader's committed watermark, which applies until all writers have reported

	// CountsIdle makes the watermark the minimum over all writers, idle or not. It is set if they follow the same watermark records.
	// An idle one is then never behind for lack of input, only because it has yet to read what the others have, and the results
	// that it will emit on the way must not be late.
	CountsIdle bool

	// RunStart is the offset below which an infinite watermark is ignored. The end of the input applies only to the bounded run that
	// reached it, but its watermark records outlast that run: it may have been interrupted, and it repeats them until it stops. A
	// watermark never falls, so a later run would drop all records of their writer as late.
	RunStart int64
}

// NewWriters returns the state in which no writer has reported.
func NewWriters(cfg WritersConfig) *Writers {
	w := &Writers{
		cfg: cfg, rows: table{}.grown(cfg.Count), watermark: cfg.Watermark, renewal: idle.NewRenewal(int(cfg.Count)), clock: eventtime.None,
	}
	w.watermarks = newMinTree(w.rows, w.countedWatermark)
	return w
}

// expected returns the rows of the writers that exist.
func (w *Writers) expected() table { return w.rows[:w.cfg.Count] }

// Since tells which watermark records are current: those that were written after the last outage. The offset alone would do, but each
// task that opens later than its writers would then have to request their reports.
type Since struct {
	Offset int64 // records from here on are current; MaxInt64 if that is unknown
	Time   int64 // so are those with a later timestamp, unless this is 0
}

func (s Since) includes(r *kgo.Record) bool {
	return r.Offset >= s.Offset || s.Time != 0 && r.Timestamp.UnixMilli() > s.Time
}

// Forget assumes that every writer lags, until it has sent a current report. The reader calls it when it opens, and after an outage. now
// is the wall-clock time from which it expects those reports. Watermarks, idleness and the reports for timers remain valid.
func (w *Writers) Forget(current Since, now int64) {
	w.current = current
	w.requests.expectedSince, w.requests.sentAt, w.requests.known = now, 0, 0
	w.expected().updateAll(func(r row) row {
		r.status.set(isKnown, false)
		return r
	})
	if w.order != nil {
		w.AwaitAll()
	}
}

// progressBuffers is shared by all readers, because a buffer for each would take memory for each pair of a writer and a reader.
var progressBuffers = sync.Pool{New: func() any { return new([]Progress) }}

// Apply applies the next watermark record of the log.
func (w *Writers) Apply(r *kgo.Record) error {
	buffer := progressBuffers.Get().(*[]Progress)
	defer progressBuffers.Put(buffer)
	record, err := ParseProgress(r.Value, *buffer)
	*buffer = record.Writers
	if err == nil && record.Occasion != Request {
		err = w.applyReport(r, record.Writers)
	}
	if err != nil {
		return fmt.Errorf("%s, partition %d, offset %d: invalid watermark record (expecting %d upstream tasks): %w",
			r.Topic, r.Partition, r.Offset, w.cfg.Count, err)
	}
	if record.Occasion == Request && w.current.includes(r) { // then so are the answers, whatever the clocks of their writers
		w.current.Offset = min(w.current.Offset, r.Offset)
	}
	w.requests.seen[record.Occasion] = true
	return nil
}

func (w *Writers) applyReport(r *kgo.Record, entries []Progress) error {
	entries, err := w.ofExpected(entries)
	if err != nil {
		return err
	}
	if err := w.applyToTimers(r, entries); err != nil {
		return err
	}
	if r.Offset < w.cfg.RunStart {
		entries = slices.DeleteFunc(entries, func(p Progress) bool { return p.Watermark == eventtime.Infinite })
	}
	w.applyToWatermark(entries, r.Timestamp.UnixMilli())
	isCurrent := w.current.includes(r)
	w.applyToOrder(entries, isCurrent)
	if (isCurrent || !w.cfg.IsOrdered) && w.requests.known < int(w.cfg.Count) {
		w.rows.update(entries, func(r row, _ Progress) row {
			r.status.set(isKnown, true)
			return r
		})
		w.requests.known = w.expected().count(isKnown)
	}
	return nil
}

// ofExpected returns the entries of the writers that exist. A report may have a lower task count than the reader, because it may predate
// new source partitions. It has a higher one if a topic that matched a pattern has been deleted since.
func (w *Writers) ofExpected(entries []Progress) ([]Progress, error) {
	i := slices.IndexFunc(entries, func(p Progress) bool { return p.Tasks > w.cfg.Count })
	switch {
	case i < 0:
		return entries, nil
	case w.cfg.CountVaries:
		return slices.DeleteFunc(entries, func(p Progress) bool { return p.Task >= w.cfg.Count }), nil
	}
	return nil, fmt.Errorf("upstream task %d reports a task count of %d, but the topology has %d; another version of the program writes to "+
		"this topic, or the partition count of a source has changed", entries[i].Task, entries[i].Tasks, w.cfg.Count)
}
