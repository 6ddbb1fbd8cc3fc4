package main

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

// A result holds the measurements of one event.
type result struct {
	Event      string  `json:"event"`
	Standbys   int     `json:"standbys"`
	StateBytes int64   `json:"state_bytes"` // of each task
	Rate       float64 `json:"rate"`        // records of input in a second
	BeforeMs   int64   `json:"before_ms"`   // longest gap between committed results before the event
	PausesMs   []int64 `json:"pauses_ms"`   // longest gap per task after the event, ascending
	AllRanMs   int64   `json:"all_ran_ms"`  // from the start of the event until all tasks ran
	Again      int64   `json:"done_again"`  // reprocessed records
	CommitMs   []int64 `json:"commit_ms"`   // commit latency, p50 and p99
	ResultMs   []int64 `json:"result_ms"`   // end-to-end latency, p50 and p99
}

// A reporter writes what was measured.
type reporter struct {
	options
	lines    *json.Encoder // nil without -json
	tables   io.Writer
	progress io.Writer
	began    time.Time
	results  []result
}

func newReporter(o options, stdout, stderr io.Writer) *reporter {
	r := &reporter{options: o, tables: stdout, progress: stderr, began: time.Now()}
	if o.json {
		r.lines, r.tables = json.NewEncoder(stdout), stderr
	}
	return r
}

// logf writes a progress message.
func (r *reporter) logf(format string, args ...any) {
	fmt.Fprintf(r.progress, "%7.1fs  %s\n", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

func (r *reporter) add(one result) {
	r.results = append(r.results, one)
	r.logf("%s: longest pause %d ms, %d records reprocessed", one.Event, last(one.PausesMs), one.Again)
	if r.lines != nil {
		_ = r.lines.Encode(one)
	}
}

// table writes what was measured, in Markdown.
func (r *reporter) table() {
	if len(r.results) == 0 {
		return
	}
	w := r.tables
	fmt.Fprintf(w, "%d tasks with %d MB of state each, %.0f records a second, %d instances, brokers: %d\n\n",
		r.tasks, r.state/1e6, r.rate, instances, r.nodes)
	fmt.Fprintln(w, "| Event | Standby replicas | Longest pause, ms | Median over tasks | Before the event | Recovery time, ms | "+
		"Records reprocessed |\n|---|--:|--:|--:|--:|--:|--:|")
	for _, one := range r.results {
		fmt.Fprintf(w, "| %s | %d | %d | %d | %d | %d | %d |\n", one.Event, one.Standbys, last(one.PausesMs),
			one.PausesMs[(len(one.PausesMs)-1)/2], one.BeforeMs, one.AllRanMs, one.Again)
	}
	for _, one := range r.results {
		if one.Event == events[0].name {
			fmt.Fprintf(w, "\nWith %d standbys and no failures: commit latency p50 %d ms, p99 %d ms; end-to-end latency p50 %d "+
				"ms, p99 %d ms.\n",
				one.Standbys, one.CommitMs[0], one.CommitMs[1], one.ResultMs[0], one.ResultMs[1])
		}
	}
}

// last returns the last of a list, which is the greatest if it is sorted.
func last(list []int64) int64 { return list[len(list)-1] }

func milliseconds(list []time.Duration) (ms []int64) {
	for _, d := range list {
		ms = append(ms, d.Milliseconds())
	}
	return ms
}

// shares lists the reported quantiles.
var shares = []float64{0.5, 0.99}

// percentiles returns the quantiles of a sorted list, in ms.
func percentiles(list []time.Duration) (ms []int64) {
	for _, share := range shares {
		ms = append(ms, measure.Quantile(list, share).Milliseconds())
	}
	return ms
}

// quantiles estimates quantiles from a cumulative histogram with bounds 1 ms, 2 ms, 4 ms and so on, as Prometheus does.
func quantiles(counts []uint64) (ms []int64) {
	for _, share := range shares {
		ms = append(ms, int64(math.Ceil(quantile(counts, share))))
	}
	return ms
}

func quantile(counts []uint64, share float64) float64 {
	if len(counts) == 0 || counts[len(counts)-1] == 0 {
		return 0
	}
	rank, below, least, most := share*float64(counts[len(counts)-1]), 0.0, 0.0, 1.0
	for _, n := range counts {
		if float64(n) >= rank {
			return least + (most-least)*(rank-below)/(float64(n)-below)
		}
		below, least, most = float64(n), most, 2*most
	}
	return least
}

// commits returns the commit latency histogram of each live process.
func (g *harness) commits() map[string][]uint64 {
	all := map[string][]uint64{}
	for _, s := range g.instances.Living() {
		all[s.Process.Name] = s.Now().Commits
	}
	return all
}

// since sums the increase of the histograms between two snapshots.
func since(now, then map[string][]uint64) (sum []uint64) {
	for name, counts := range now {
		sum = append(sum, make([]uint64, max(0, len(counts)-len(sum)))...)
		for i, n := range counts {
			sum[i] += n
			if old := then[name]; i < len(old) {
				sum[i] -= old[i]
			}
		}
	}
	return sum
}
