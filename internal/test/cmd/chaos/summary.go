package main

import (
	"fmt"
	"io"
	"slices"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

// minOldShare is the minimum fraction of rows older than the checkpoint age that must be in Pebble, over all kills.
const minOldShare = 0.9

// finish evaluates the run, then writes and returns its summary.
func (r *reporter) finish(o options, a *app, v verdict) summary {
	for _, overlap := range v.overlaps {
		r.violation("%s", overlap)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &r.sum
	s.Seconds, s.TaskStarts, s.Excused, s.Displaced, s.LostTails = o.seconds, v.begun, v.excused, v.displaced, v.lost
	s.Expelled = v.expelled
	if o.nodes > 1 && v.lost > 0 {
		s.Violations++
		s.ViolationList = append(s.ViolationList, fmt.Sprintf("%d log truncations removed fully replicated records", v.lost))
	}
	for _, b := range r.backs {
		s.BackMs = append(s.BackMs, b.TasksMs)
	}
	s.BackMs = quartiles(s.BackMs)
	guard := func(name string, got, needed int64) {
		if needed == 0 {
			return
		}
		s.Guards[name] = fmt.Sprintf("%d of %d", got, needed)
		if got < needed {
			s.Void = append(s.Void, fmt.Sprintf("%s: got %d, want at least %d", name, got, needed))
		}
	}
	for _, q := range a.quotas(s.tally, o.nodes) {
		guard(q.name, int64(q.got), int64(q.needed(o.seconds)))
	}
	for name, got := range s.witnessed {
		guard(name, got, 1)
	}
	guard("aborted_records", int64(s.Aborted), 1)
	if o.from == "" {
		guard("rows_replayed", s.Replayed, 1)
	}
	if o.from == "" && o.isLong() {
		guard("old_rows", s.OldRows, 1)
	}
	if o.epochsLeft > 0 {
		guard("exhausted_epochs", s.exhausted, 1)
	}
	guard("live_rows", s.LiveRows, int64(float64(a.LiveRows)*min(1, float64(o.records)/float64(a.Records))))
	if s.OldRows > 0 && s.OldShare < minOldShare {
		s.Violations++
		s.ViolationList = append(s.ViolationList, fmt.Sprintf("Pebble held %.2f of the rows older than the checkpoint age when instances were "+
			"killed, want %.2f", s.OldShare, minOldShare))
	}
	s.OK = s.Violations == 0 && len(s.Void) == 0
	_ = r.out.Encode(s)
	return *s
}

// writeTable writes the main figures of each job in Markdown.
func writeTable(w io.Writer, jobs []summary) {
	fmt.Fprintln(w, "\n| Job | Input records | Kills | Aborted transactions | Broker faults | Resumed after the last fault | Violations |")
	fmt.Fprintln(w, "|---|--:|--:|--:|--:|--:|--:|")
	for _, s := range jobs {
		brokerFaults := s.BrokerKills + s.BrokerPauses + s.BrokerStops + s.BrokerCuts
		fmt.Fprintf(w, "| `%s` | %d | %d | %d | %d | %.1f s | %d |\n", s.Job, s.Records, s.Kills, s.Aborts, brokerFaults, s.Heal["resumed_s"],
			s.Violations)
	}
}

// quartiles returns the least, the three quartiles and the greatest.
func quartiles(list []int64) []int64 {
	if len(list) == 0 {
		return nil
	}
	slices.Sort(list)
	var q []int64
	for i := range 5 {
		q = append(q, measure.Quantile(list, float64(i)/4))
	}
	return q
}
