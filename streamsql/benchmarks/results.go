package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

type result struct {
	Query           string  `json:"name"`
	System          string  `json:"sys"`
	Records         int     `json:"records"`
	CPUSeconds      float64 `json:"cpu_s,omitempty"`
	CompilerSeconds float64 `json:"jit_cpu_s,omitempty"`
	PerCPUSecond    float64 `json:"rec_per_cpu_s,omitempty"`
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

// writeTable prints the medians of the successful runs.
func writeTable(w io.Writer, results []result) {
	fmt.Fprint(w, "\nThousands of input records per CPU-second:\n\n",
		"| Query | SQL | DSL | Flink SQL | CPU, SQL / DSL | Records, SQL / Flink |\n|---|---:|---:|---:|---:|---:|\n")
	ratio := func(r float64) string { return strings.TrimPrefix(fmt.Sprintf("%.2f", r), "NaN") }
	var costs, gains []float64
	for _, q := range queries {
		rate := func(system string) float64 {
			runs := slices.DeleteFunc(slices.Clone(results), func(r result) bool { return !r.OK || r.Query != q.name || r.System != system })
			return measure.Median(runs, func(r result) float64 { return r.PerCPUSecond / 1000 })
		}
		if !slices.ContainsFunc(results, func(r result) bool { return r.Query == q.name }) {
			continue
		}
		sql, dsl, flink := rate(weirSQL), rate(weirDSL), rate(flinkSQL)
		costs, gains = append(costs, dsl/sql), append(gains, sql/flink)
		fmt.Fprintf(w, "| %s | %s | %s | %s | %s | %s |\n",
			q.name, measure.Formatted(sql), measure.Formatted(dsl), measure.Formatted(flink), ratio(dsl/sql), ratio(sql/flink))
	}
	fmt.Fprintf(w, "| geometric mean | | | | %s | %s |\n\n", ratio(geometricMean(costs)), ratio(geometricMean(gains)))
	for _, r := range results {
		if r.PeakMiB > 0 {
			fmt.Fprintf(w, "%s: %d MiB of rows, a peak of %d MiB, a limit of %d MiB\n", r.Query, r.Records*payloadBytes>>20, r.PeakMiB, r.LimitMiB)
		}
	}
}

func geometricMean(ratios []float64) float64 {
	var sum, count float64
	for _, r := range ratios {
		if !math.IsNaN(r) {
			sum, count = sum+math.Log(r), count+1
		}
	}
	return math.Exp(sum / count)
}
