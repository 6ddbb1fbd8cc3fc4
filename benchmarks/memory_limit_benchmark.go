package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
)

// A scale is a number of live keys and the memory limits, in MiB, to test it with.
type scale struct {
	keys   int
	limits []int64
	optIn  bool // run only if named in -only
}

// sharedLimit is the memory limit, in MiB, at which Kafka Streams is also measured.
const sharedLimit = 512

// scalesOf returns the selected scales, out of n/4, 10n/4 and 100n/4 keys for n records.
func (b *bench) scalesOf() (some []scale) {
	all := []scale{
		{keys: b.records / 4, limits: []int64{256, sharedLimit, 1024, 2048}},
		{keys: 10 * b.records / 4, limits: []int64{sharedLimit, 2048}},
		{keys: 100 * b.records / 4, limits: []int64{2048}, optIn: true},
	}
	for _, s := range all {
		named := slices.Contains(strings.Split(b.points, ","), abbreviate(float64(s.keys)))
		if !named && (b.points != defaultWorkloads || s.optIn) {
			continue
		}
		if b.memory > 0 {
			s.limits = []int64{b.memory}
		}
		some = append(some, s)
	}
	return some
}

// maxRSSRatio is the highest allowed ratio of peak RSS to MemoryLimit.
const maxRSSRatio = 1.1

// A limitResult is the result of a run under a memory limit. Of is the ratio of peak RSS to the limit.
type limitResult struct {
	result
	Keys    int     `json:"keys"`
	LimitMB int64   `json:"limit_mb"`
	Of      float64 `json:"peak_of_limit"`
}

func (l limitResult) kind() kind {
	return kind{"k", abbreviate(float64(l.Keys)) + " keys", fmt.Sprintf("%s, %d MiB", l.Sys, l.LimitMB)}
}
func (l limitResult) ok() bool   { return l.OK }
func (l limitResult) over() bool { return l.Sys == "weir" && l.Of > maxRSSRatio }

// memoryLimits runs a per-key count under several memory limits. Every key is inserted before measuring, so the
// measured records update random existing rows. A Weir run that exceeds maxRSSRatio fails.
func (b *bench) memoryLimits(ctx context.Context) error {
	var all []limitResult
	for _, s := range b.scalesOf() {
		d, rest := b.liveKeys(s.keys), b.records/8
		d.N += rest
		if err := d.load(ctx, b.addr); err != nil {
			return err
		}
		for _, limit := range s.limits {
			for _, system := range []string{"weir", "kstreams"} {
				if !b.wants(system) || system == "kstreams" && limit != sharedLimit {
					continue
				}
				l := b.runWithLimit(ctx, runSpec{system: system, workload: "k", data: d, tailRecords: rest}, limit)
				all = append(all, l)
				if err := json.NewEncoder(os.Stdout).Encode(l); err != nil {
					return err
				}
				if ctx.Err() != nil {
					return ctx.Err()
				}
			}
		}
		if err := deleteTopic(ctx, b.adm, d.Topic); err != nil {
			return err
		}
	}
	baselines := []baseline{
		{title: "× with 2 GiB", system: "weir, 2048 MiB"},
		{title: "× kstreams", system: fmt.Sprintf("kstreams, %d MiB", sharedLimit)},
	}
	tabulate(os.Stderr, [3]string{"workload", "live keys", "MemoryLimit"}, all, []column[limitResult]{
		{title: "peak MiB", format: "%.0f", of: func(l limitResult) float64 { return float64(l.RSSMB) }},
		{title: "% of limit", format: "%.0f", of: func(l limitResult) float64 { return 100 * l.Of }},
		{title: "records/CPU-s", format: "%.0fk", of: func(l limitResult) float64 { return l.RecPerCPUS / 1e3 }, baselines: baselines},
		{title: "records/s", format: "%.0fk", of: func(l limitResult) float64 { return l.RecS / 1e3 }, baselines: baselines},
		{title: "s after kill -9", format: "%.1f", of: func(l limitResult) float64 { return l.BackS }},
	})
	if slices.ContainsFunc(all, func(l limitResult) bool { return !l.OK || l.over() }) {
		return errFailed
	}
	return nil
}

// runWithLimit runs w under a memory limit. Kafka Streams has no such setting: it gets half of the limit as heap, and
// RocksDB's memory is additional.
func (b *bench) runWithLimit(ctx context.Context, w runSpec, mib int64) limitResult {
	w.tune = func(a *childArgs) { a.Memory, a.Heap = mib<<20, mib<<20/2 }
	l := limitResult{result: b.run(ctx, w), Keys: w.data.Keys, LimitMB: mib}
	l.Of = float64(l.RSSMB) / float64(mib)
	if l.over() {
		fmt.Fprintf(os.Stderr, "%v with a %d MiB limit: FAILED: peak RSS was %d MiB\n", w, mib, l.RSSMB)
	}
	return l
}

// liveKeys returns a dataset that inserts every key before measurement starts. Larger key counts get a longer
// measurement, because Pebble compacts rarely and in bulk: about every 14 million records with 2 GiB.
func (b *bench) liveKeys(keys int) dataset {
	d, measured := b.hot, max(b.records/2, min(keys/2, 4*b.records))
	d.Topic, d.N, d.Keys, d.Once = fmt.Sprintf("live-%d", keys), max(b.records, keys+measured), keys, true
	d.Base -= int64(d.N-b.records) * 1000 / eventRate // brokers reject future timestamps
	return d
}
