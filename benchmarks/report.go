package main

import (
	"io"
	"strings"
)

// A result is the outcome of one run, printed as a line of JSON.
type result struct {
	Sys        string  `json:"sys"`                      // weir, kstreams or franz-go
	WL         string  `json:"wl"`                       // the workload's letter, or the query
	Name       string  `json:"name"`                     // the workload's descriptive name
	In         string  `json:"in"`                       // the input topic
	PG         string  `json:"pg"`                       // the guarantee: eos, or none
	Threads    int     `json:"threads"`                  // workers, stream threads
	CommitMs   int64   `json:"commit_ms"`                // the commit interval
	N          int     `json:"n"`                        // input records; times and rates exclude the warm-up
	WallS      float64 `json:"wall_s"`                   // seconds
	RecS       float64 `json:"rec_s"`                    // records per second
	CPUS       float64 `json:"cpu_s"`                    // CPU seconds of the process, user and system
	RecPerCPUS float64 `json:"rec_per_cpu_s"`            // records per CPU second
	USPerRec   float64 `json:"us_per_rec"`               // CPU microseconds per record
	Allocs     float64 `json:"allocs_per_rec,omitempty"` // Go heap allocations per record; omitted for the JVM
	RSSMB      int64   `json:"rss_mb"`                   // peak of the whole run, MiB
	BackS      float64 `json:"back_s,omitempty"`         // seconds from restart after SIGKILL to the first commit
	OK         bool    `json:"ok"`                       // the run finished and its output was verified
}

func (r *result) fill(m measurement) {
	if m.records <= 0 || m.cpu <= 0 || m.wall <= 0 {
		return
	}
	n := float64(m.records)
	r.BackS = m.recovery.Seconds()
	r.WallS, r.CPUS, r.RSSMB = m.wall.Seconds(), m.cpu.Seconds(), m.peakMiB
	r.RecS, r.RecPerCPUS, r.USPerRec, r.Allocs = n/r.WallS, n/r.CPUS, r.CPUS/n*1e6, m.allocs/n
}

func (r result) kind() kind { return kind{strings.TrimPrefix(workloadName(r.WL), "raw-"), r.In, r.Sys} }
func (r result) ok() bool   { return r.OK }

func perCPUSecond(r result) float64 { return r.RecPerCPUS / 1e3 }
func perSecond(r result) float64    { return r.RecS / 1e3 }

var (
	kstreamsBaseline = baseline{title: "× kstreams", system: "kstreams"}
	rawTxBaseline    = baseline{title: "× tx", workload: "tx", system: "franz-go"}
)

// table writes the summary table of the throughput runs.
func table(w io.Writer, results []result) {
	tabulate(w, [3]string{"workload", "input", "system"}, results, []column[result]{
		{title: "CPU µs/record", format: "%.2f", of: func(r result) float64 { return r.USPerRec }, spread: true},
		{title: "records/CPU-s", format: "%.0fk", of: perCPUSecond, baselines: []baseline{kstreamsBaseline, rawTxBaseline}},
		{title: "records/s", format: "%.0fk", of: perSecond, spread: true, baselines: []baseline{kstreamsBaseline, rawTxBaseline}},
		{title: "peak MiB", format: "%.0f", of: func(r result) float64 { return float64(r.RSSMB) }},
		{title: "allocations/record", format: "%.2f", of: func(r result) float64 { return r.Allocs }},
	})
}
