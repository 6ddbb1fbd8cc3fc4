package main

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/test/kit/childapp"
)

// A ledger records task ownership, to check that no task ran in two processes at once. Child logs are read
// concurrently, so events must be ordered by timestamp.
type ledger struct {
	mu     sync.Mutex
	events []event
}

type event struct {
	at      time.Time
	what    childapp.EventKind
	process string
	task    string
}

// Broker events, which are recorded along with the process events.
const (
	brokerFaultStarted childapp.EventKind = "troubled"   // healthy members may be evicted from now on
	brokerFaultEnded   childapp.EventKind = "untroubled" // evicted members notice within a session timeout
)

// note records an event.
func (l *ledger) note(at time.Time, what childapp.EventKind, name, task string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, event{at, what, name, task})
}

// runsSince returns the time from which a process could commit a task without interruption, if it was killed at end. That is when it last
// started the task, was paused, resumed or disconnected, or had recovered from a broker fault.
func (l *ledger) runsSince(process, task string, end time.Time) (since time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	brokerFault := false // the harness records these events itself, so they are in order
	for _, e := range l.events {
		var from time.Time
		switch {
		case e.what == brokerFaultStarted:
			brokerFault = true
		case e.what == brokerFaultEnded && brokerFault:
			brokerFault, from = false, e.at.Add(sessionTimeout)
		case e.process == process && (e.what == childapp.Doubtful || (e.what == childapp.Runs && e.task == task)):
			from = e.at
		}
		if from.After(since) {
			since = from
		}
	}
	if brokerFault {
		return end
	}
	return since
}

// A verdict is the result of checking the ledger.
type verdict struct {
	begun     int      // task starts
	excused   int      // overlaps with a process that may have been evicted without noticing
	displaced int      // fenced static members
	lost      int      // log truncations that removed processed records
	expelled  []string // processes evicted although neither paused nor disconnected
	overlaps  []string
}

const clockFormat = "15:04:05.000"

// judge replays the events in time order and finds overlapping task ownership.
func (l *ledger) judge() verdict {
	l.mu.Lock()
	defer l.mu.Unlock()
	slices.SortStableFunc(l.events, func(a, b event) int { return a.at.Compare(b.at) })
	var v verdict
	running := map[string][]ownership{} // by task
	doubted := map[string]time.Time{}   // by process: time of the last possible eviction
	brokerFault, unaware := false, time.Time{}
	for _, e := range l.events {
		switch e.what {
		case childapp.Runs:
			v.begun++
			for _, t := range running[e.task] {
				if t.doubtful || brokerFault || e.at.Before(unaware) || e.at.Before(doubted[e.process].Add(sessionTimeout)) {
					v.excused++
					continue
				}
				v.overlaps = append(v.overlaps, fmt.Sprintf("task %s: %s started it at %s while %s had been running it since %s",
					e.task, e.process, e.at.Format(clockFormat), t.process, t.from.Format(clockFormat)))
			}
			running[e.task] = append(running[e.task], ownership{process: e.process, from: e.at})
		case childapp.Stops:
			running[e.task] = without(running[e.task], e.process)
		case childapp.Gone:
			for task, ts := range running {
				running[task] = without(ts, e.process)
			}
		case childapp.Expelled:
			if doubted[e.process].IsZero() {
				v.expelled = append(v.expelled, e.process+" at "+e.at.Format(clockFormat))
			}
		case childapp.Displaced:
			v.displaced++
		case childapp.Lost:
			v.lost++
		case childapp.Doubtful:
			doubted[e.process] = e.at
			for _, ts := range running {
				for i := range ts {
					ts[i].doubtful = ts[i].doubtful || ts[i].process == e.process
				}
			}
		case brokerFaultStarted, brokerFaultEnded:
			if brokerFault = e.what == brokerFaultStarted; !brokerFault {
				unaware = e.at.Add(sessionTimeout)
			}
		}
	}
	return v
}

// An ownership is a period in which one process runs one task.
type ownership struct {
	process  string
	from     time.Time
	doubtful bool
}

func without(ts []ownership, process string) []ownership {
	return slices.DeleteFunc(ts, func(t ownership) bool { return t.process == process })
}
