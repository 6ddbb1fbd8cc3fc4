package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A TableSetup configures two input tables, or a stream and a table for Lookups. The left input is side 0.
type TableSetup struct {
	TTL    [2]int64 // of rows, ms; 0: forever
	Bounds [2]int64 // out-of-orderness bounds, ms
	// Apart means that the topics are read by separate tasks with independent watermarks.
	Apart bool
	// SameKeys says that the result is derived key by key in the same task, and so is emitted before a row of its key expires.
	SameKeys bool
}

// A TableEvent is an event on one of two topics. All events of a key must use the same partition.
type TableEvent struct {
	Event
	Side    int
	Value   int64
	Deleted bool
}

// String formats the event as one line.
func (e TableEvent) String() string {
	switch side := []string{"left", "right"}[e.Side]; {
	case e.Kind == Restart:
		return fmt.Sprintf("  restart %d\n", e.ID)
	case e.Kind == Advance:
		return fmt.Sprintf("  advance to %d\n", e.Time)
	case e.Deleted:
		return fmt.Sprintf("  %s %s deleted @%d in partition %d\n", side, e.Key, e.Time, e.Partition)
	default:
		return fmt.Sprintf("  %s %s=%d @%d in partition %d\n", side, e.Key, e.Value, e.Time, e.Partition)
	}
}

// Rows are the rows of a table.
type Rows map[string]int64

// Tables derives a table from the two inputs by calling make after each event. It returns the successive values of each
// key, with "deleted" for a deletion, and the final table.
func Tables(
	s TableSetup, events []TableEvent, make func(l, r Rows) map[string]string,
) (changes map[string][]string, end map[string]string) {
	changes, end = map[string][]string{}, map[string]string{}
	emit := func(key string, now map[string]string) {
		was, existed := end[key]
		switch v, exists := now[key]; {
		case exists && (!existed || was != v):
			changes[key], end[key] = append(changes[key], v), v
		case existed && !exists:
			changes[key] = append(changes[key], "deleted")
			delete(end, key)
		}
	}
	rows, times := [2]Rows{{}, {}}, [2]Rows{{}, {}}
	for i, e := range events {
		if e.Kind == Record && e.Deleted {
			delete(rows[e.Side], e.Key)
		} else if e.Kind == Record {
			rows[e.Side][e.Key], times[e.Side][e.Key] = e.Value, e.Time
		}
		changedAt := Rows{e.Key: e.Time}
		for _, side := range []int{1, 0} { // the right table expires its rows first
			unexpired := s.rows(side, events[:i+1])
			for key := range rows[side] {
				if _, stays := unexpired[key]; stays || !s.SameKeys {
					continue
				}
				since, expiry := changedAt[key], times[side][key]+s.TTL[side]
				if _, isJoined := rows[1-side][key]; isJoined && !s.Apart {
					since = max(since, times[1-side][key])
				}
				if since < expiry {
					emit(key, make(rows[0], rows[1]))
				}
				changedAt[key] = expiry
			}
			rows[side] = unexpired
		}
		now := make(rows[0], rows[1])
		for key := range now {
			emit(key, now)
		}
		for key := range end {
			emit(key, now)
		}
	}
	return changes, end
}

// rows returns the latest value of each key on one side, excluding deleted and expired rows.
func (s TableSetup) rows(side int, events []TableEvent) Rows {
	rows := Rows{}
	for _, e := range events {
		if e.Kind != Record || e.Side != side {
			continue
		}
		if delete(rows, e.Key); !e.Deleted && !s.expired(e, s.taskWatermark(side, e.Partition, events)) {
			rows[e.Key] = e.Value
		}
	}
	return rows
}

func (s TableSetup) expired(row TableEvent, watermark int64) bool {
	return s.TTL[row.Side] > 0 && row.Time+s.TTL[row.Side] <= watermark
}

// taskWatermark is the watermark of the task that has a partition of a side.
func (s TableSetup) taskWatermark(side, partition int, events []TableEvent) int64 {
	own := s.watermark(side, partition, events)
	if s.Apart {
		return own
	}
	return min(own, s.watermark(1-side, partition, events))
}

// watermark returns a partition's watermark after the events.
func (s TableSetup) watermark(side, partition int, events []TableEvent) int64 {
	w := int64(never)
	for _, e := range events {
		switch {
		case e.Kind == Advance:
			w = max(w, e.Time)
		case e.Kind == Record && e.Side == side && e.Partition == partition:
			w = max(w, e.Time-s.Bounds[side])
		}
	}
	return w
}

// Lookups returns the results of a stream-table join as "KEY=VALUE+ROW @TIME". If leftJoin is set, unmatched records
// have the row "-".
func Lookups(s TableSetup, events []TableEvent, leftJoin bool) (list []string) {
	for i, e := range events {
		if e.Kind != Record || e.Side != 0 || e.Deleted {
			continue
		}
		row, carried := "", s.watermark(0, e.Partition, events[:i])
		for _, r := range events[:i] {
			if r.Kind != Record || r.Side != 1 || r.Key != e.Key {
				continue
			}
			if row = ""; !r.Deleted && !s.expired(r, carried) {
				row = fmt.Sprint(r.Value)
			}
		}
		if row == "" && leftJoin {
			row = "-"
		}
		if row != "" {
			list = append(list, fmt.Sprintf("%s=%d+%s @%d", e.Key, e.Value, row, e.Time))
		}
	}
	return list
}

// Newest models the Newest operator on the left input. It returns the indexes of the forwarded events and two drop
// counts: records older than an earlier record of their key, and records more than keep ms behind their partition's
// watermark.
func Newest(s TableSetup, events []TableEvent, keep int64) (passed []int, older, late int64) {
	latest := Rows{}
	for i, e := range events {
		if e.Kind != Record || e.Side != 0 {
			continue
		}
		before, ok := latest[e.Key]
		switch {
		case e.Time < s.watermark(0, e.Partition, events[:i])-keep:
			late++
		case ok && e.Time < before:
			older++
		default:
			latest[e.Key] = e.Time
			passed = append(passed, i)
		}
	}
	return passed, older, late
}

// Mapped returns a function for Tables that maps the left rows with f and drops those for which f returns false.
func Mapped(f func(int64) (int64, bool)) func(l, _ Rows) map[string]string {
	return func(l, _ Rows) map[string]string {
		m := map[string]string{}
		for k, n := range l {
			if v, ok := f(n); ok {
				m[k] = fmt.Sprint(v)
			}
		}
		return m
	}
}

// JoinedRows returns a function for Tables that joins rows by key. left and right keep the unmatched rows of that side.
func JoinedRows(left, right bool) func(l, r Rows) map[string]string {
	return func(l, r Rows) map[string]string {
		m := map[string]string{}
		for k, n := range l {
			if o, ok := r[k]; ok {
				m[k] = fmt.Sprintf("%d+%d", n, o)
			} else if left {
				m[k] = fmt.Sprintf("%d+-", n)
			}
		}
		for k, o := range r {
			if _, ok := l[k]; !ok && right {
				m[k] = fmt.Sprintf("-+%d", o)
			}
		}
		return m
	}
}

// Referring returns a function for Tables that performs a foreign-key join. refers extracts the foreign key, if any.
func Referring(refers func(int64) (string, bool), left bool) func(l, r Rows) map[string]string {
	return func(l, r Rows) map[string]string {
		m := map[string]string{}
		for k, n := range l {
			key, some := refers(n)
			if o, ok := r[key]; ok && some {
				m[k] = fmt.Sprintf("%d+%d", n, o)
			} else if left {
				m[k] = fmt.Sprintf("%d+-", n)
			}
		}
		return m
	}
}

// Grouped returns a function for Tables that groups the left rows and aggregates the sorted values of each group.
func Grouped(group func(int64) string, aggregate func([]int64) string) func(l, r Rows) map[string]string {
	return func(l, _ Rows) map[string]string {
		values, m := map[string][]int64{}, map[string]string{}
		for _, n := range l {
			values[group(n)] = append(values[group(n)], n)
		}
		for k, ns := range values {
			m[k] = aggregate(slices.Sorted(slices.Values(ns)))
		}
		return m
	}
}

// GroupedSums is like Grouped, but first adds the left and right value of each key. A missing value counts as 0.
func GroupedSums(group func(int64) string, aggregate func([]int64) string) func(l, r Rows) map[string]string {
	return func(l, r Rows) map[string]string {
		sums := maps.Clone(l)
		for k, n := range r {
			sums[k] += n
		}
		return Grouped(group, aggregate)(sums, nil)
	}
}

// ListOf formats numbers separated by spaces.
func ListOf(ns []int64) string { return strings.Trim(fmt.Sprint(ns), "[]") }
