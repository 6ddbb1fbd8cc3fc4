package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

type result struct {
	Query           string  `json:"name"`
	System          string  `json:"sys"`
	Records         int     `json:"records"`
	Seconds         float64 `json:"wall_s,omitempty"`
	CPUSeconds      float64 `json:"cpu_s,omitempty"`
	CompilerSeconds float64 `json:"jit_cpu_s,omitempty"`
	PerCPUSecond    float64 `json:"rec_per_cpu_s,omitempty"`
	BrokerSeconds   float64 `json:"broker_cpu_s,omitempty"`
	InternalBytes   int64   `json:"internal_bytes,omitempty"`
	OutputBytes     int64   `json:"output_bytes,omitempty"`
	PeakMiB         int64   `json:"rss_mb,omitempty"`
	LimitMiB        int     `json:"limit_mb,omitempty"`
	OK              bool    `json:"ok"`
}

// record prints the outcome of a run, and keeps it for the table.
func (b *bench) record(res result, err error) error {
	if res.OK = err == nil; !res.OK {
		log.Printf("%s on %s: %v", res.Query, res.System, err)
		err = fmt.Errorf("%s failed on %s", res.Query, res.System)
	}
	b.results = append(b.results, res)
	return errors.Join(err, json.NewEncoder(os.Stdout).Encode(res))
}

func jobMicros(r result) float64    { return r.CPUSeconds * 1e6 / float64(r.Records) }
func brokerMicros(r result) float64 { return r.BrokerSeconds * 1e6 / float64(r.Records) }
func totalMicros(r result) float64  { return jobMicros(r) + brokerMicros(r) }
func bytesWritten(r result) float64 {
	return float64(r.InternalBytes+r.OutputBytes) / float64(r.Records)
}

// writeTable prints a text for the successful runs of each query and system, and the ratios of their median costs.
func writeTable(w io.Writer, caption string, results []result, text func([]result) string, cost func(result) float64) {
	fmt.Fprintf(w, "\n%s\n\n", caption)
	fmt.Fprintln(w, "| Query | SQL | DSL | Flink SQL | Flink, heap | CPU, SQL / DSL | Records, SQL / Flink | SQL / Flink, heap |")
	fmt.Fprintln(w, "|---|--:|--:|--:|--:|--:|--:|--:|")
	writeRatio := func(r float64) { fmt.Fprintf(w, " %s |", strings.TrimPrefix(fmt.Sprintf("%.2f", r), "NaN")) }
	var ratios [3][]float64
	for _, q := range queries {
		if !slices.ContainsFunc(results, func(r result) bool { return r.Query == q.name }) {
			continue
		}
		fmt.Fprintf(w, "| %s |", q.name)
		costs := map[string]float64{}
		for _, system := range systems {
			runs := slices.DeleteFunc(slices.Clone(results), func(r result) bool { return !r.OK || r.Query != q.name || r.System != system })
			costs[system] = measure.Median(runs, cost)
			if len(runs) > 0 {
				fmt.Fprint(w, " ", text(runs))
			}
			fmt.Fprint(w, " |")
		}
		for i, r := range []float64{costs[weirSQL] / costs[weirDSL], costs[flinkSQL] / costs[weirSQL], costs[flinkHeap] / costs[weirSQL]} {
			ratios[i] = append(ratios[i], r)
			writeRatio(r)
		}
		fmt.Fprintln(w)
	}
	fmt.Fprint(w, "| geometric mean | | | | |")
	for _, column := range ratios {
		writeRatio(measure.GeometricMean(column))
	}
	fmt.Fprint(w, "\n\n")
}

// writeTables prints the medians of the successful runs.
func writeTables(w io.Writer, results []result) {
	rate := func(runs []result) string { return measure.Formatted(1000 / measure.Median(runs, jobMicros)) }
	writeTable(w, "Thousands of input records per CPU-second of the job:", results, rate, jobMicros)
	all := func(runs []result) string {
		return fmt.Sprintf("%.1f + %.1f, %.0f B",
			measure.Median(runs, jobMicros), measure.Median(runs, brokerMicros), measure.Median(runs, bytesWritten))
	}
	writeTable(w, "Per record: CPU µs of the job + of the broker, and bytes written to Kafka. Ratios are of the sums.",
		results, all, totalMicros)
	for _, r := range results {
		if r.PeakMiB > 0 {
			fmt.Fprintf(w, "%s: %d MiB of rows, a peak of %d MiB, a limit of %d MiB\n", r.Query, r.Records*payloadBytes>>20, r.PeakMiB, r.LimitMiB)
		}
	}
}
