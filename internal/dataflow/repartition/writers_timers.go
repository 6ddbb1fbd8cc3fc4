package repartition

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// A timerSummary tracks up to when the writers have processed their input; see Lag. Times are those of the writers' clocks.
type timerSummary struct {
	position func() int64 // the offset of the reader's first unprocessed record

	withBacklog int   // writers with hasStartupBacklog
	backlogEnd  int64 // only reports from this offset on clear that flag

	pending []processedAt // lanes may still hold records that precede these
	reached int64         // of the last one that the reader has passed
}

// A processedAt is the lowest time of all writers, as of the report at an offset.
type processedAt struct{ until, offset int64 }

// TrackTimers begins the summary for wall-clock timers. end is the end offset of the partition when the reader opened, and position returns
// the offset of its first unprocessed record.
func (w *Writers) TrackTimers(end int64, position func() int64) {
	if w.cfg.Count == 0 {
		return
	}
	w.timers = &timerSummary{reached: eventtime.None, position: position, backlogEnd: end, withBacklog: int(w.cfg.Count)}
	w.expected().updateAll(func(r row) row {
		r.status.set(hasStartupBacklog, true)
		return r
	})
}

func (w *Writers) applyToTimers(r *kgo.Record, entries []Progress) error {
	t, writtenAt := w.timers, r.Timestamp.UnixMilli()
	if t == nil {
		return nil
	}
	lag, err := parseLag(r.Headers[0].Value, writtenAt)
	if err != nil {
		return err
	}
	before := w.rows[w.Slowest()].processedUntil
	// Without a time in the header, the writers that it does not list as behind may have lag too.
	until := lag.ProcessedUntil
	if until == eventtime.None && len(lag.Behind) == 0 {
		until = writtenAt
	}
	if until != eventtime.None {
		w.rows.update(entries, func(r row, _ Progress) row {
			r.processedUntil = until
			return r
		})
		lag.Behind = nil
	}
	if t.withBacklog > 0 && r.Offset >= t.backlogEnd {
		t.backlogEnd = r.Offset // lanes may still hold the records before it
		w.endStartupBacklogs(entries, lag.Behind)
	}
	if lowest := w.rows[w.Slowest()].processedUntil; lowest != before {
		t.pending = append(t.pending, processedAt{lowest, r.Offset})
	}
	t.applyPending()
	return nil
}

func (w *Writers) endStartupBacklogs(entries []Progress, except []int32) {
	slices.Sort(except)
	ended := slices.DeleteFunc(slices.Clone(entries), func(p Progress) bool {
		_, isBehind := slices.BinarySearch(except, p.Task)
		return isBehind
	})
	w.rows.update(ended, func(r row, _ Progress) row {
		r.status.set(hasStartupBacklog, false)
		return r
	})
	w.timers.withBacklog = w.expected().count(hasStartupBacklog)
}

func (t *timerSummary) applyPending() {
	for len(t.pending) > 0 && t.pending[0].offset < t.position() {
		t.reached, t.pending = t.pending[0].until, t.pending[1:]
	}
}

// StartupBacklog returns how many writers have yet to process their startup backlog, and the offset at which that of the others ends.
func (w *Writers) StartupBacklog() (writers int, end int64) {
	if w.timers == nil {
		return 0, 0
	}
	return w.timers.withBacklog, w.timers.backlogEnd
}

// ProcessedUntil returns the wall-clock time up to which all writers have passed on what had reached the source topics, according to the
// records that the reader has processed.
func (w *Writers) ProcessedUntil() int64 {
	if w.timers == nil {
		return math.MaxInt64
	}
	w.timers.applyPending()
	return w.timers.reached
}

// Slowest returns the writer that holds back ProcessedUntil, or UnknownWriter.
func (w *Writers) Slowest() int {
	if w.timers == nil {
		return UnknownWriter
	}
	slowest := 0
	for writer, r := range w.expected() {
		if r.processedUntil < w.rows[slowest].processedUntil {
			slowest = writer
		}
	}
	return slowest
}
