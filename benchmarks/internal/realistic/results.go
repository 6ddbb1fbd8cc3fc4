package realistic

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

// A result is the measurement of one load in one run, printed as a line of JSON.
type result struct {
	System          string           `json:"sys"`
	Workload        string           `json:"wl"`
	Load            string           `json:"load"`
	Nodes           int              `json:"nodes"`
	Records         int              `json:"n"`
	Seconds         float64          `json:"wall_s"`
	CPUSeconds      float64          `json:"cpu_s"` // without JIT compilation
	MicrosPerRecord float64          `json:"us_per_rec"`
	CompilerSeconds float64          `json:"jit_cpu_s,omitempty"`
	BrokerSeconds   float64          `json:"broker_cpu_s"`
	InternalBytes   int64            `json:"internal_bytes"`
	OutputBytes     int64            `json:"output_bytes"`
	P50Ms           float64          `json:"p50_ms,omitempty"`
	P99Ms           float64          `json:"p99_ms,omitempty"`
	SendDelayMs     float64          `json:"send_delay_ms,omitempty"`
	PeakMiB         float64          `json:"rss_mb"`
	Commits         int64            `json:"commits"`
	Requests        map[string]int64 `json:"requests,omitempty"`        // from the job, by type
	BrokerRequests  map[string]int64 `json:"broker_requests,omitempty"` // between brokers, by type
	Behind          bool             `json:"behind,omitempty"`          // the system did not keep up with a steady rate
	OK              bool             `json:"ok"`                        // the run finished and its output was verified
}

// A cell identifies the results that are repetitions of each other.
type cell struct{ workload, load, system string }

type resultSet map[cell][]result

// replace adds results, which replace earlier ones of the same cells.
func (s resultSet) replace(results []result) {
	for _, r := range results {
		delete(s, cell{r.Workload, r.Load, r.System})
	}
	for _, r := range results {
		c := cell{r.Workload, r.Load, r.System}
		s[c] = append(s[c], r)
	}
}

// readResults merges files of JSON lines. Later files replace the cells of earlier ones.
func readResults(paths []string) (resultSet, error) {
	set := resultSet{}
	for _, path := range paths {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		var results []result
		for lines := json.NewDecoder(file); err == nil && lines.More(); {
			var r result
			if err = lines.Decode(&r); r.Load != "" { // the first line, and the other benchmarks of make bench, have no load
				results = append(results, r)
			}
		}
		file.Close()
		if err != nil {
			return nil, fmt.Errorf("%s is not a file of JSON lines from this command: %w", path, err)
		}
		set.replace(results)
	}
	return set, nil
}

// checkNodes keeps results from clusters of different sizes out of one table.
func (s resultSet) checkNodes(planned settings) error {
	sizes := map[int]bool{}
	if !planned.reportOnly {
		sizes[planned.nodes] = true
	}
	for _, results := range s {
		for _, r := range results {
			sizes[max(r.Nodes, 1)] = true
		}
	}
	if len(sizes) > 1 {
		return fmt.Errorf("cannot merge results of clusters with %v brokers; use the same -nodes", slices.Sorted(maps.Keys(sizes)))
	}
	return nil
}

// median returns the median of a figure, or NaN if the cell was not measured or one of its runs failed.
func (s resultSet) median(c cell, figure func(result) float64) float64 {
	if slices.ContainsFunc(s[c], func(r result) bool { return !r.OK }) {
		return math.NaN()
	}
	return measure.Median(s[c], figure)
}

func (s resultSet) behind(c cell) bool {
	return slices.ContainsFunc(s[c], func(r result) bool { return r.Behind })
}

// ratio returns a system's CPU time divided by Weir's, or NaN unless both were measured and kept up with the load.
func (s resultSet) ratio(c cell) float64 { return s.ratioOf(c, jobCPU) }

// ratioOf is ratio for any figure.
func (s resultSet) ratioOf(c cell, figure func(result) float64) float64 {
	own := cell{c.workload, c.load, weir}
	if s.behind(c) || s.behind(own) {
		return math.NaN()
	}
	return s.median(c, figure) / s.median(own, figure)
}

// ratios returns all of a system's ratios of a figure under load, in ascending order.
func (s resultSet) ratios(system string, figure func(result) float64) (list []float64) {
	for c := range s {
		if ratio := s.ratioOf(c, figure); c.system == system && c.load != idleLoad && !math.IsNaN(ratio) {
			list = append(list, ratio)
		}
	}
	slices.Sort(list)
	return list
}

// loads returns a workload's measured loads: the backlog, then descending rates, then idle.
func (s resultSet) loads(workload string) (loads []string) {
	for c := range s {
		if c.workload == workload && !slices.Contains(loads, c.load) {
			loads = append(loads, c.load)
		}
	}
	sortLoads(loads)
	return loads
}

func sortLoads(loads []string) {
	rate := func(load string) int {
		if load == backlogLoad {
			return math.MaxInt
		}
		n, _ := strconv.Atoi(load)
		return n
	}
	slices.SortFunc(loads, func(a, b string) int { return rate(b) - rate(a) })
}

// systems returns the measured systems.
func (s resultSet) systems() []string {
	measured := map[string]bool{}
	for c := range s {
		measured[c.system] = true
	}
	return slices.DeleteFunc(slices.Clone(systems), func(system string) bool { return !measured[system] })
}

func jobCPU(r result) float64    { return r.perRecord(r.CPUSeconds) }
func brokerCPU(r result) float64 { return r.perRecord(r.BrokerSeconds) }
func totalCPU(r result) float64  { return jobCPU(r) + brokerCPU(r) }

// bytesWritten returns the bytes per input record in all topics that the job writes.
func bytesWritten(r result) float64 {
	return float64(r.InternalBytes+r.OutputBytes) / float64(r.Records)
}

// perRecord converts CPU seconds to microseconds per record or, when idle, to milliseconds per second.
func (r result) perRecord(seconds float64) float64 {
	if r.Load == idleLoad {
		return seconds * 1e3 / r.Seconds
	}
	return seconds * 1e6 / float64(r.Records)
}
