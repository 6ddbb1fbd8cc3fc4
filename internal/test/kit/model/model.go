// Package model contains brute-force reference implementations of windows, joins, tables and processors. Tests compare
// the engine with them. The package shares no code with the engine, so that the two cannot share a bug.
package model

import (
	"cmp"
	"slices"
)

// Windows defines session windows if Gap is positive, sliding windows if Slide is, cumulative windows if Step is, and
// tumbling or hopping windows otherwise. All fields are in ms.
type Windows struct {
	Size, Advance, Offset int64
	Gap                   int64
	Slide                 int64 // maximum time difference within a sliding window
	Step                  int64 // by which windows grow up to Size
	Grace                 int64
}

// A Setup configures the windows, partitions and watermarks of the model.
type Setup struct {
	Windows
	Partitions int
	Bound      int64 // out-of-orderness bound, ms
	// Idle is the wall-clock idle timeout in ms; 0 disables it. The engine checks every Idle/10, and the timeout starts
	// at the first check after a record.
	Idle int64
	// Found treats partitions as topics discovered by a pattern. Each holds back the watermark only after its first
	// record.
	Found bool
	// Regrouped repartitions the input, so that all partitions share one watermark and key space. Otherwise partitions
	// are independent.
	Regrouped bool
}

// A Kind is the type of an Event.
type Kind int

// The kinds of events.
const (
	Record  Kind = iota // a record is written
	Advance             // event time moves on to Time in all partitions
	Sleep               // the clock moves by Time
	Restart             // the process restarts, which resets idle detection
)

// An Event is one step of a run.
type Event struct {
	Kind      Kind
	Partition int
	Key       string
	Time      int64
	ID        int // of the record
}

// A Window is one window of a key with the records in it.
type Window struct {
	Partition  int // -1 if regrouped
	Key        string
	Start, End int64 // [Start, End)
	IDs        []int // in arrival order
}

// An Outcome is the expected result of a windowed aggregation.
type Outcome struct {
	Finals []Window // closed ones, by end, key and start
	Open   []Window // the others, likewise
	Late   []int    // records that went into no window
	Missed int64    // windows that records were too late for
	// Undefined means that the outcome is nondeterministic and must not be compared: a late record touched both an open
	// session and one that closed more than two gaps ago, which the engine may have deleted.
	Undefined bool
}

const never = -1 << 60

// A run is the state of a model.
type run struct {
	Setup
	Outcome
	now            int64
	watermarks     []int64 // of partitions
	idleSince      []int64 // wall-clock time
	idle           []bool
	renewedUntil   int64 // wall-clock time before which idle partitions count, unless all are idle
	found          []bool
	reached        []int64 // operator watermark by partition; all equal if Regrouped
	slidingRecords []slidingRecord
}

// Run returns the expected windows for the events. If end is set, all windows are closed after the last event.
func Run(s Setup, events []Event, end bool) Outcome {
	r := &run{Setup: s}
	for range s.Partitions {
		r.watermarks, r.reached = append(r.watermarks, never), append(r.reached, never)
		r.idleSince, r.idle, r.found = append(r.idleSince, 0), append(r.idle, false), append(r.found, !s.Found)
	}
	for _, e := range events {
		r.step(e)
		r.close()
	}
	if end {
		for i := range r.reached {
			r.reached[i] = -never
		}
		r.close()
	}
	byEnd := func(a, b Window) int {
		return cmp.Or(cmp.Compare(a.End, b.End), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Start, b.Start), cmp.Compare(a.Partition, b.Partition))
	}
	slices.SortStableFunc(r.Finals, byEnd)
	slices.SortStableFunc(r.Open, byEnd)
	return r.Outcome
}

func (r *run) step(e Event) {
	switch e.Kind {
	case Record:
		if r.allIdle() {
			r.renewedUntil = r.now + r.Idle
		}
		r.found[e.Partition] = true
		switch {
		case r.Gap > 0:
			r.session(e)
		case r.Slide > 0:
			r.slide(e)
		case r.Step > 0:
			r.cumulative(e)
		default:
			r.fixed(e)
		}
		r.watermarks[e.Partition] = max(r.watermarks[e.Partition], e.Time-r.Bound)
		r.idleSince[e.Partition], r.idle[e.Partition] = r.now+r.Idle/10, false
	case Advance:
		for i := range r.watermarks {
			r.watermarks[i] = max(r.watermarks[i], e.Time)
		}
	case Sleep:
		r.now += e.Time
		for i := range r.idle {
			r.idle[i] = r.Idle > 0 && r.now-r.idleSince[i] >= r.Idle
		}
	case Restart:
		for i := range r.idle {
			r.idle[i], r.idleSince[i] = false, r.now
		}
	}
	r.advanceWatermarks()
}

func (r *run) allIdle() bool {
	for i, idle := range r.idle {
		if r.found[i] && !idle {
			return false
		}
	}
	return true
}

// advanceWatermarks derives the operator watermarks from the partition watermarks.
func (r *run) advanceWatermarks() {
	if !r.Regrouped {
		copy(r.reached, r.watermarks)
		return
	}
	var active, idle []int64
	for i, w := range r.watermarks {
		switch {
		case !r.found[i]:
		case r.idle[i] && (r.now >= r.renewedUntil || r.allIdle()):
			idle = append(idle, w)
		default:
			active = append(active, w)
		}
	}
	w := slices.Max(append(idle, never))
	if len(active) > 0 {
		w = slices.Min(active)
	}
	for i := range r.reached {
		r.reached[i] = max(r.reached[i], w)
	}
}

// group is the partition of a record's windows.
func (r *run) group(e Event) int {
	if r.Regrouped {
		return -1
	}
	return e.Partition
}

// deadline is the least watermark at which a window is closed.
func (r *run) deadline(w Window) int64 {
	if r.Gap > 0 {
		return w.End - 1 + r.Gap + r.Grace + 1
	}
	return w.End + r.Grace
}

// isClosedFor reports whether the record's partition watermark or the operator watermark has closed the window.
func (r *run) isClosedFor(w Window, e Event) bool {
	return r.deadline(w) <= max(r.watermarks[e.Partition], r.reached[e.Partition])
}

// fixed puts a record into the windows that hold its time.
func (r *run) fixed(e Event) {
	took := false
	for start := e.Time - r.Size; start <= e.Time; start++ {
		holds := start+r.Size > e.Time
		if starts := (start-r.Offset)%r.Advance == 0; !starts || !holds {
			continue
		}
		w := Window{r.group(e), e.Key, start, start + r.Size, []int{e.ID}}
		if r.isClosedFor(w, e) {
			r.Missed++
			continue
		}
		took = true
		i := slices.IndexFunc(r.Open, func(o Window) bool {
			return o.Partition == w.Partition && o.Key == w.Key && o.Start == w.Start
		})
		if i < 0 {
			r.Open = append(r.Open, w)
		} else {
			r.Open[i].IDs = append(r.Open[i].IDs, e.ID)
		}
	}
	if !took {
		r.Late = append(r.Late, e.ID)
	}
}

// session merges a record with all sessions within the gap. The record is late if any of them is closed or, if there
// are none, if its own session would be.
func (r *run) session(e Event) {
	w := Window{r.group(e), e.Key, e.Time, e.Time + 1, nil}
	touches := func(o Window) bool {
		return o.Partition == w.Partition && o.Key == w.Key && e.Time >= o.Start-r.Gap && e.Time <= o.End-1+r.Gap
	}
	late := false
	var others []Window
	slices.SortFunc(r.Open, func(a, b Window) int { return cmp.Compare(a.Start, b.Start) })
	for _, o := range r.Open {
		if !touches(o) {
			others = append(others, o)
			continue
		}
		late = late || r.isClosedFor(o, e)
		w.Start, w.End, w.IDs = min(w.Start, o.Start), max(w.End, o.End), append(w.IDs, o.IDs...)
	}
	late = late || w.IDs == nil && r.isClosedFor(w, e)
	if !late && slices.ContainsFunc(r.Finals, touches) {
		late = true
		r.Undefined = r.Undefined || r.forgotten(r.Finals, touches)
	}
	if late {
		r.Missed++
		r.Late = append(r.Late, e.ID)
		return
	}
	w.IDs = append(w.IDs, e.ID)
	r.Open = append(others, w)
}

// forgotten reports whether all selected sessions closed at least two gaps ago, so that the engine may have deleted
// them.
func (r *run) forgotten(closed []Window, which func(Window) bool) bool {
	return !slices.ContainsFunc(closed, func(w Window) bool {
		recent := Window{End: w.End + 2*r.Gap}
		return which(w) && r.deadline(recent) > r.reached[max(w.Partition, 0)]
	})
}

// close moves the windows whose deadline has passed to Finals.
func (r *run) close() {
	if r.Slide > 0 {
		r.rebuildSliding()
	}
	var open []Window
	for _, w := range r.Open {
		if r.deadline(w) <= r.reached[max(w.Partition, 0)] {
			r.Finals = append(r.Finals, w)
		} else {
			open = append(open, w)
		}
	}
	r.Open = open
}
