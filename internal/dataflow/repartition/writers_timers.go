package repartition

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// A timerColumn tracks up to when each writer has processed its input; see Lag. Times are those of the writers' clocks.
type timerColumn struct {
	until    []int64      // by writer
	position func() int64 // the offset of the reader's first unprocessed record

	withBacklog int   // writers with hasStartupBacklog
	backlogEnd  int64 // only reports from this offset on clear that flag

	pending []processedAt // lanes may still hold records that precede these
	reached int64         // of the last one that the reader has passed
}

// A processedAt is the lowest time of all writers, as of the report at an offset.
type processedAt struct{ until, offset int64 }

// TrackTimers adds the column for wall-clock timers. end is the end offset of the partition when the reader opened, and position returns
// the offset of its first unprocessed record.
func (w *Writers) TrackTimers(end int64, position func() int64) {
	if w.cfg.Count == 0 {
		return
	}
	none := slices.Repeat([]int64{eventtime.None}, len(w.status))
	w.timers = &timerColumn{until: none, reached: eventtime.None, position: position, backlogEnd: end}
	for writer := range w.status {
		w.timers.withBacklog += w.status[writer].set(hasStartupBacklog, true)
	}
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
	endsBacklogs := t.withBacklog > 0 && r.Offset >= t.backlogEnd
	if endsBacklogs {
		t.backlogEnd = r.Offset // lanes may still hold the records before it
	}
	before := slices.Min(t.until)
	for _, p := range entries {
		if p.Task < w.cfg.Count && t.apply(p.Task, lag, writtenAt) && endsBacklogs {
			t.withBacklog += w.status[p.Task].set(hasStartupBacklog, false)
		}
	}
	if lowest := slices.Min(t.until); lowest != before {
		t.pending = append(t.pending, processedAt{lowest, r.Offset})
	}
	t.applyPending()
	return nil
}

// apply applies the report of one writer, and returns whether that shows it to be beyond its startup backlog.
func (t *timerColumn) apply(writer int32, lag Lag, writtenAt int64) bool {
	switch {
	case lag.ProcessedUntil != eventtime.None:
		t.until[writer] = lag.ProcessedUntil
	case len(lag.Behind) == 0:
		t.until[writer] = writtenAt
	default: // the other writers of the record may have lag too
		return !slices.Contains(lag.Behind, writer)
	}
	return true
}

func (t *timerColumn) applyPending() {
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
	return slices.Index(w.timers.until, slices.Min(w.timers.until))
}
