package main

import (
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

// A result is the measurement of one case in one run, printed as a line of JSON.
type result struct {
	System           string   `json:"sys"`
	Case             string   `json:"case"`
	Rep              int      `json:"rep"`
	Job              string   `json:"job"`
	IntervalMs       float64  `json:"interval_ms"`
	RoundTripMs      *float64 `json:"rtt_ms,omitempty"` // absent without the delay proxy
	Rate             int      `json:"rate,omitempty"`   // absent for a backlog
	Nodes            int      `json:"nodes"`
	Records          int      `json:"n"`
	Seconds          float64  `json:"wall_s"`
	P50Ms            float64  `json:"p50_ms,omitempty"`
	P99Ms            float64  `json:"p99_ms,omitempty"`
	RecordsPerSecond float64  `json:"rec_per_s,omitempty"` // on a backlog
	JobCPU           float64  `json:"cpu_pct"`             // of one core, without JIT compilation
	BrokerCPU        float64  `json:"broker_cpu_pct"`
	CommitsPerSecond float64  `json:"commits_per_s"`
	PeakMiB          int64    `json:"rss_mb"`
	OverLimit        bool     `json:"over_limit,omitempty"` // Weir's peak RSS exceeded its MemoryLimit
	OK               bool     `json:"ok"`                   // the run finished and its output was verified
}

// newResult returns a result without figures, as a failed run has.
func (r *run) newResult(rate int) result {
	res := result{
		System: r.system, Case: benchCase{r.setup, rate}.String(), Rep: r.rep, Job: r.job.name, IntervalMs: millis(r.interval), Nodes: r.nodes,
	}
	if r.roundTrip != direct {
		res.RoundTripMs = new(millis(r.roundTrip))
	}
	if rate != backlog {
		res.Rate = rate
	}
	return res
}

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// A cell identifies the results that are repetitions of each other.
type cell struct{ caseName, system string }

type resultSet map[cell]repetitions

func (s resultSet) add(r result) { s[cell{r.Case, r.System}] = append(s[cell{r.Case, r.System}], r) }

// of returns a system's results for a row of the tables.
func (s resultSet) of(row benchCase, system string) repetitions {
	c, _ := row.on(system)
	return s[cell{c.String(), system}]
}

type repetitions []result

func (reps repetitions) failed() bool {
	return slices.ContainsFunc(reps, func(r result) bool { return !r.OK })
}

// median returns the median of a figure, or NaN if there are no results or a run failed.
func (reps repetitions) median(figure func(result) float64) float64 {
	if reps.failed() {
		return math.NaN()
	}
	return measure.Median(reps, figure)
}

func p50(r result) float64              { return r.P50Ms }
func p99(r result) float64              { return r.P99Ms }
func recordsPerSecond(r result) float64 { return r.RecordsPerSecond }
func jobCPU(r result) float64           { return r.JobCPU }
func brokerCPU(r result) float64        { return r.BrokerCPU }
func commitsPerSecond(r result) float64 { return r.CommitsPerSecond }
func peakMiB(r result) float64          { return float64(r.PeakMiB) }
