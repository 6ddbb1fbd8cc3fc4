package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A job is a topology that the benchmark can run.
type job struct {
	name       string
	hops       int // commits between a record and its result
	steps      int // how often the job changes a value; zero if the output is counts
	warmUpRate int // records per second
}

var (
	mapJob   = job{name: "map", hops: 1, steps: 1, warmUpRate: 20_000}
	countJob = job{name: "count", hops: 2, warmUpRate: 20_000}
	sagaJob  = job{name: "saga", hops: 9, steps: 4, warmUpRate: 100}

	jobs = map[string]job{mapJob.name: mapJob, countJob.name: countJob, sagaJob.name: sagaJob}
)

const (
	direct  time.Duration = -1          // the round trip of a job that does not use the delay proxy
	backlog               = math.MaxInt // the rate of input that becomes visible at once

	floorPause = time.Millisecond // between the floor's commits
)

// A setup is what stays the same during a process.
type setup struct {
	job       job
	interval  time.Duration
	roundTrip time.Duration
}

func (s setup) String() string {
	if s.roundTrip == direct {
		return fmt.Sprintf("%s-%v", s.job.name, s.interval)
	}
	return fmt.Sprintf("%s-%v-rtt%dms", s.job.name, s.interval, s.roundTrip.Milliseconds())
}

// A benchCase is a row of the tables.
type benchCase struct {
	setup
	rate int // records per second, or backlog
}

var defaultCases = slices.Concat(
	casesOf(setup{mapJob, 100 * time.Millisecond, direct}, 5, 100, 1000, 5000),
	casesOf(setup{mapJob, 50 * time.Millisecond, direct}, 1000),
	casesOf(setup{mapJob, 25 * time.Millisecond, direct}, 1000),
	casesOf(setup{mapJob, 10 * time.Millisecond, direct}, 100, 1000),
	casesOf(setup{mapJob, 2 * time.Millisecond, direct}, 1000),
	casesOf(setup{countJob, 100 * time.Millisecond, direct}, 2, 1000),
	casesOf(setup{countJob, 50 * time.Millisecond, direct}, 1000),
	casesOf(setup{countJob, 25 * time.Millisecond, direct}, 1000),
	casesOf(setup{sagaJob, 10 * time.Millisecond, direct}, 10),
	casesOf(setup{mapJob, 100 * time.Millisecond, 0}, backlog),
	casesOf(setup{mapJob, 100 * time.Millisecond, 20 * time.Millisecond}, backlog),
)

func casesOf(s setup, rates ...int) (cases []benchCase) {
	for _, rate := range rates {
		cases = append(cases, benchCase{s, rate})
	}
	return cases
}

// String returns the name of a case, such as map-100ms-5 or map-100ms-rtt20ms-backlog.
func (c benchCase) String() string {
	if c.rate == backlog {
		return c.setup.String() + "-backlog"
	}
	return c.setup.String() + "-" + strconv.Itoa(c.rate)
}

// matches reports whether a pattern consists of consecutive whole parts of the name.
func (c benchCase) matches(pattern string) bool {
	return strings.Contains("-"+c.String()+"-", "-"+pattern+"-")
}

// dense reports whether committing every hop of every record separately would need at least one commit per interval.
func (c benchCase) dense() bool { return float64(c.rate)*float64(c.job.hops)*c.interval.Seconds() >= 1 }

// on returns the case that a system runs for this row, if any. The floor always runs one hop, at the row's rate.
func (c benchCase) on(system string) (_ benchCase, ok bool) {
	if system == floor {
		return benchCase{setup{mapJob, floorPause, c.roundTrip}, c.rate}, c.rate != backlog
	}
	return c, system != kstreams || c.job != sagaJob
}

// A process runs one setup on one system, at several rates.
type process struct {
	system string
	setup
	rates []int // descending, because high rates warm up the code that low rates use
}

// plan returns the processes of one repetition. Those that the tables compare follow each other, except for the floor.
func plan(cases []benchCase, systems []string) (processes []process) {
	for _, row := range cases {
		for _, system := range systems {
			c, ok := row.on(system)
			if !ok {
				continue
			}
			// A backlog has its own process, because the memory that it uses would count in later loads.
			i := slices.IndexFunc(processes, func(p process) bool {
				return p.system == system && p.setup == c.setup && (p.rates[0] == backlog) == (c.rate == backlog)
			})
			if i < 0 {
				i, processes = len(processes), append(processes, process{system: system, setup: c.setup})
			}
			rates := append(processes[i].rates, c.rate)
			slices.SortFunc(rates, func(a, b int) int { return cmp.Compare(b, a) })
			processes[i].rates = slices.Compact(rates)
		}
	}
	return processes
}
