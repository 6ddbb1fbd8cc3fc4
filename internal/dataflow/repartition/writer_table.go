package repartition

import (
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// A table has a row for each writer. A job has one for each reader, so its size grows with the square of the partition count. But most
// writers report the same, so equal rows are shared, and a writer takes only a pointer unless the reader has recent records of it.
type table []*row

// A row is what a reader knows about a writer. It is immutable unless table.own has returned it.
type row struct {
	status status
	isOwn  bool // no other writer has this row

	watermark      int64      // the highest that counts for the watermark of the partition
	from           int64      // see Progress.Order
	silentTo       int64      // it had caught up before an outage, so records below this order time need not wait for it
	processedUntil int64      // see Lag
	lane           *laneQueue // nil if it is empty
}

// unheard is the row of a writer that has not reported, and is not awaited.
var unheard = &row{watermark: eventtime.None, from: eventtime.Infinite, silentTo: eventtime.None, processedUntil: eventtime.None}

// A status is the flags of one writer.
type status uint8

const (
	isIdle            status = 1 << iota // its last report said so
	isKnown                              // it has sent a report that the reader can use, so none need be requested
	isLagging                            // it is not known to keep up with its input; see Progress.CaughtUp
	hasStartupBacklog                    // it has yet to report that it has processed what it found when it opened
)

func (s status) has(flag status) bool { return s&flag != 0 }

func (s *status) set(flag status, on bool) {
	if *s &^= flag; on {
		*s |= flag
	}
}

// grown returns the table with room for n writers.
func (t table) grown(n int32) table {
	return append(t, slices.Repeat(table{unheard}, int(n)-len(t))...)
}

// own returns the row of a writer, for a change that concerns no other.
func (t table) own(writer int32) *row {
	if !t[writer].isOwn {
		own := *t[writer]
		own.isOwn, t[writer] = true, &own
	}
	return t[writer]
}

// update changes the rows of the writers that a watermark record lists. change must not depend on Progress.Task, because it is called
// only once for consecutive writers with the same row and report.
func (t table) update(entries []Progress, change func(row, Progress) row) {
	var before, after *row
	var applied Progress
	shared := sharedRows{}
	for _, p := range entries {
		if applied.Task = p.Task; t[p.Task] != before || p != applied {
			before, applied = t[p.Task], p
			after = shared.of(change(*before, p))
		}
		t[p.Task] = after
	}
}

// updateAll gives every writer the same change.
func (t table) updateAll(change func(row) row) {
	var before, after *row
	shared := sharedRows{}
	for writer, r := range t {
		if r != before {
			before, after = r, shared.of(change(*r))
		}
		t[writer] = after
	}
}

type sharedRows map[row]*row

func (s sharedRows) of(r row) *row {
	r.isOwn = false
	shared := s[r]
	if shared == nil {
		shared = new(r)
		s[r] = shared
	}
	return shared
}

// count returns the number of writers that have a flag.
func (t table) count(flag status) (n int) {
	for _, r := range t {
		if r.status.has(flag) {
			n++
		}
	}
	return n
}
