package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"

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

// median returns the median of a figure over the successful runs of a query on a system, or NaN if there are none.
func median(results []result, query, system string, figure func(result) float64) float64 {
	isOther := func(r result) bool { return !r.OK || r.Query != query || r.System != system }
	return measure.Median(slices.DeleteFunc(slices.Clone(results), isOther), figure)
}
