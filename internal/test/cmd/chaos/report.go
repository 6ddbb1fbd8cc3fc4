package main

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strings"
	"sync"
	"time"
)

// A faultLine is the JSON report of one fault.
type faultLine struct {
	N        int     `json:"n"`
	At       float64 `json:"at_s"`
	Fault    string  `json:"fault"`
	Instance string  `json:"instance,omitempty"`
	Broker   int     `json:"broker,omitempty"`
	Live     int     `json:"live"` // live instances before the fault

	Kills       int           `json:"kills,omitempty"`
	Open        int           `json:"open_transactions,omitempty"` // non-empty transactions left open by kills
	InRestore   int           `json:"kills_in_restore,omitempty"`
	InRebalance int           `json:"kills_in_rebalance,omitempty"`
	AtWork      int           `json:"kills_at_work,omitempty"`      // see job.Job.KillAtWork
	AfterOutput int           `json:"kills_after_output,omitempty"` // see outputKiller
	Wiped       bool          `json:"state_deleted,omitempty"`
	Damaged     bool          `json:"state_damaged,omitempty"`
	Full        bool          `json:"disk_full,omitempty"`
	DownMs      int64         `json:"down_ms,omitempty"` // downtime of the process or broker
	TookMs      int64         `json:"took_ms,omitempty"` // shutdown time
	Back        *restartStats `json:"back,omitempty"`
	Steady      float64       `json:"steady_s,omitempty"` // from the end of the fault until all tasks ran; 0 if that was not waited for
}

// restartStats describes the recovery of a killed instance.
type restartStats struct {
	TasksMs   int64 `json:"tasks_ms"`        // from its start until it ran as many tasks as before
	Replayed  int64 `json:"rows_replayed"`   // changelog records
	Recent    int64 `json:"rows_within_age"` // committed within the checkpoint age before the kill
	withState bool  // it kept its state, which had rows older than the checkpoint age
}

// A summary is the final JSON report of a job.
type summary struct {
	Job          string            `json:"job"`
	Summary      bool              `json:"summary"`
	OK           bool              `json:"ok"`
	Seed         uint64            `json:"seed"`
	Seconds      float64           `json:"seconds"` // duration of fault injection
	Records      int64             `json:"records"`
	LiveRows     int64             `json:"live_rows"`
	Recent       int64             `json:"rows_within_age"`
	TailReplayed int64             `json:"rows_replayed_with_state"` // after restarts that found their state
	OldRows      int64             `json:"old_rows"`                 // older than the checkpoint age when their instance was killed
	OldShare     float64           `json:"old_rows_in_pebble"`
	BackMs       []int64           `json:"back_ms"` // quartiles of the time until a killed instance ran its tasks again
	TaskStarts   int               `json:"task_starts"`
	Excused      int               `json:"overlaps_fenced"`
	Expelled     []string          `json:"thrown_out"`               // processes evicted although neither paused nor disconnected
	Displaced    int               `json:"members_taken_for_others"` // static members fenced because a coordinator lost their latest join
	LostTails    int               `json:"lost_tails"`               // partitions that lost records that had been processed
	Heal         map[string]any    `json:"heal"`
	Checked      map[string]int64  `json:"checked"`
	Guards       map[string]string `json:"guards"`
	tally
	Void          []string `json:"void,omitempty"`
	ViolationList []string `json:"violation_list,omitempty"`
	witnessed     map[string]int64
	exhausted     int64 // producers that used up their epochs while faults were injected
}

// A reporter writes the report and accumulates the summary. It is safe for concurrent use.
type reporter struct {
	mu       sync.Mutex
	out      *json.Encoder
	progress io.Writer
	began    time.Time
	sum      summary
	backs    []restartStats
}

func newReporter(stdout, stderr io.Writer, job string, seed uint64) *reporter {
	return &reporter{out: json.NewEncoder(stdout), progress: stderr, began: time.Now(), sum: summary{
		Job: job, Summary: true, Seed: seed, Heal: map[string]any{}, Checked: map[string]int64{}, Guards: map[string]string{},
	}}
}

// logf writes a progress message.
func (r *reporter) logf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.progress, "%7.1fs  %s\n", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

// keptViolations are listed in the summary; the rest is counted.
const keptViolations = 20

// violation records a failed check.
func (r *reporter) violation(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.mu.Lock()
	r.sum.Violations++
	if len(r.sum.ViolationList) < keptViolations {
		r.sum.ViolationList = append(r.sum.ViolationList, text)
	}
	n := r.sum.Violations
	r.mu.Unlock()
	if n <= keptViolations {
		r.logf("VIOLATION: %s", text)
	}
}

// fault writes the line of a fault, and counts it.
func (r *reporter) fault(l faultLine) {
	var b strings.Builder
	fmt.Fprintf(&b, "fault %d: %s %s", l.N, l.Fault, l.Instance)
	if l.Broker > 0 {
		fmt.Fprintf(&b, ", broker %d", l.Broker)
	}
	if l.Open > 0 {
		fmt.Fprintf(&b, ", open transactions %d", l.Open)
	}
	if l.Back != nil {
		fmt.Fprintf(&b, ", tasks back after %d ms, %d rows replayed (%d within the checkpoint age)", l.Back.TasksMs,
			l.Back.Replayed, l.Back.Recent)
	}
	r.logf("%s", b.String())
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = r.out.Encode(l)
	s := &r.sum
	s.Kills += l.Kills
	s.Aborts += min(l.Open, l.Kills)
	s.AtWork += l.AtWork
	s.AfterOutput += l.AfterOutput
	s.Restores += l.InRestore
	s.Rebalances += l.InRebalance
	if l.Wiped {
		s.Wipes++
	}
	if l.Damaged {
		s.Damages++
	}
	if l.Full {
		s.FullDisks++
	}
	switch l.Fault {
	case "pause":
		s.Pauses++
	case "start":
		s.Starts++
	case "stop":
		s.Stops++
	case "broker kill":
		s.BrokerKills++
	case "broker pause":
		s.BrokerPauses++
	case "broker stop":
		s.BrokerStops++
	case "broker cut off":
		s.BrokerCuts++
	case "instance cut off":
		s.InstanceCuts++
	case "leaders move":
		s.LeaderMoves++
	case "1 to 4 to 2":
		s.Rescales++
	}
	if l.Back == nil {
		return
	}
	s.Replayed += l.Back.Replayed
	if l.Back.withState {
		s.TailReplayed += l.Back.Replayed
		s.Recent += l.Back.Recent
		r.backs = append(r.backs, *l.Back)
	}
}

// healed records the statistics of the final recovery.
func (r *reporter) healed(how map[string]any) {
	r.mu.Lock()
	r.sum.Heal = how
	r.mu.Unlock()
	r.logf("recovered: %v", how)
}

// checked records that n items of a category were verified.
func (r *reporter) checked(what string, n int64) {
	r.mu.Lock()
	r.sum.Checked[what] += n
	r.mu.Unlock()
	r.logf("checked %s: %d", what, n)
}

// aborted records the number of aborted output records; live adds a store's row count.
func (r *reporter) aborted(n int) { r.set(func(s *summary) { s.Aborted = n }) }
func (r *reporter) live(n int64)  { r.set(func(s *summary) { s.LiveRows += n }) }

func (r *reporter) set(f func(*summary)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(&r.sum)
}

// witnessed records the counts of a job.Witness.
func (r *reporter) witnessed(counts map[string]int64) {
	r.set(func(s *summary) { s.witnessed = counts })
}

// tally returns what was counted so far.
func (r *reporter) tally() tally {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sum.tally
}

// round rounds to two decimal places.
func round(f float64) float64 { return math.Round(f*100) / 100 }
