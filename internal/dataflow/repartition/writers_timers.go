package repartition

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// The record that cancels a wall-clock timer may still be upstream of a repartition topic. So the value of a watermark record's header
// lists the writers that are behind, as uvarint task numbers: they have yet to process the backlog that they found when they opened, or
// lack a recent report from a writer of their own. Unlike Progress.CaughtUp, that list exists in both formats, and ignores later lag.

// A timerColumn tracks when each writer last reported that it was not behind. Times are those of the writers' clocks.
type timerColumn struct {
	reportedAt []int64      // by writer
	position   func() int64 // the offset of the reader's first unprocessed record

	withBacklog int   // writers with hasStartupBacklog
	backlogEnd  int64 // only reports from this offset on clear that flag

	pending []reportedAll // lanes may still hold records that precede these
	reached int64         // the time of the last reportedAll that the reader has passed
}

// A reportedAll says that by an offset, all writers have reported at a time or later.
type reportedAll struct{ offset, at int64 }

// TrackTimers adds the column for wall-clock timers. end is the end offset of the partition when the reader opened, and position returns
// the offset of its first unprocessed record.
func (w *Writers) TrackTimers(end int64, position func() int64) {
	if w.cfg.Count == 0 {
		return
	}
	w.timers = &timerColumn{
		reportedAt: slices.Repeat([]int64{math.MinInt64}, len(w.status)), position: position, backlogEnd: end, reached: math.MinInt64,
	}
	for writer := range w.status {
		w.timers.withBacklog += w.status[writer].set(hasStartupBacklog, true)
	}
}

// AppendBehind adds a writer to the value of a watermark record's header.
func AppendBehind(list []byte, writer int32) []byte {
	return binary.AppendUvarint(list, uint64(writer))
}

func parseBehind(list []byte) (behind []uint64, _ error) {
	for len(list) > 0 {
		writer, n := binary.Uvarint(list)
		if n <= 0 {
			return nil, fmt.Errorf("watermark record header %s is not a list of task numbers", flow.ControlHeader)
		}
		behind, list = append(behind, writer), list[n:]
	}
	return behind, nil
}

func (w *Writers) applyToTimers(r *kgo.Record, entries []Progress) error {
	t := w.timers
	if t == nil {
		return nil
	}
	behind, err := parseBehind(r.Headers[0].Value)
	if err != nil {
		return err
	}
	endsBacklogs := t.withBacklog > 0 && r.Offset >= t.backlogEnd
	if endsBacklogs {
		t.backlogEnd = r.Offset // lanes may still hold the records before it
	}
	before := slices.Min(t.reportedAt)
	for _, p := range entries {
		if p.Task >= w.cfg.Count || slices.Contains(behind, uint64(p.Task)) {
			continue
		}
		t.reportedAt[p.Task] = r.Timestamp.UnixMilli()
		if endsBacklogs {
			t.withBacklog += w.status[p.Task].set(hasStartupBacklog, false)
		}
	}
	if oldest := slices.Min(t.reportedAt); oldest != before {
		t.pending = append(t.pending, reportedAll{r.Offset, oldest})
	}
	t.applyPending()
	return nil
}

func (t *timerColumn) applyPending() {
	for len(t.pending) > 0 && t.pending[0].offset < t.position() {
		t.reached, t.pending = t.pending[0].at, t.pending[1:]
	}
}

// StartupBacklog returns how many writers have yet to process their startup backlog, and the offset at which that of the others ends.
func (w *Writers) StartupBacklog() (writers int, end int64) {
	if w.timers == nil {
		return 0, 0
	}
	return w.timers.withBacklog, w.timers.backlogEnd
}

// ReportedAt returns a time at or after which every writer has reported that it is not behind, in the records that the reader has
// processed. It is MaxInt64 if no report is needed.
func (w *Writers) ReportedAt() int64 {
	if w.timers == nil {
		return math.MaxInt64
	}
	w.timers.applyPending()
	return w.timers.reached
}

// Slowest returns the writer that holds back ReportedAt, or UnknownWriter.
func (w *Writers) Slowest() int {
	if w.timers == nil {
		return UnknownWriter
	}
	return slices.Index(w.timers.reportedAt, slices.Min(w.timers.reportedAt))
}
