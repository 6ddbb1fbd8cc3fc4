package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A curve measures throughput as one parameter grows.
type curve struct {
	name, title string
	points      []point
	multiplyByX bool // each record causes x updates, so report updates instead of records
}

// A point is one parameter value and the run that measures it.
type point struct {
	x float64
	w runSpec
}

// curvesOf lists the scaling curves, all measured on Weir. At 10,000 records per second of event time, a window of
// workload b holds at most 100,000 keys. Workload k retains all keys.
func (b *bench) curvesOf() []curve {
	at := func(workload string, keys int, parts int32, tune func(*childArgs)) runSpec {
		d := b.hot
		d.Topic, d.Keys, d.Parts = fmt.Sprintf("in-%d-%d", keys, parts), keys, parts
		return runSpec{system: "weir", workload: workload, data: d, tune: tune}
	}
	alive := func(keys int) point {
		return point{float64(keys), runSpec{system: "weir", workload: "k", data: b.liveKeys(keys)}}
	}
	keys, live := curve{name: "keys", title: "keys, in windows"}, curve{name: "live", title: "live keys"}
	for n := 1_000; n <= 10_000_000; n *= 10 {
		keys.points = append(keys.points, point{float64(n), at("b", n, partitions, nil)})
		live.points = append(live.points, alive(n))
	}
	if b.memory >= 2048 { // the index for this many rows needs 700 MB
		live.points = append(live.points, alive(100_000_000))
	}
	parts := curve{name: "partitions", title: "partitions"}
	for n := int32(1); n <= 256; n *= 4 {
		parts.points = append(parts.points, point{float64(n), at("b", 10_000, n, nil)})
	}
	overlap := curve{name: "overlap", title: "windows that a record falls into"}
	for _, n := range []int{1, 2, 5, 10, 25, 50, 100} {
		w := at(onClose, 10_000, partitions, func(w *childArgs) { w.Overlap = n })
		w.data = closable(w.data)
		overlap.points = append(overlap.points, point{float64(n), w})
	}
	commit := curve{name: "commit", title: "commit interval, ms"}
	for _, n := range []int{10, 30, 100, 300, 1000, 3000, 10_000} {
		interval := time.Duration(n) * time.Millisecond
		commit.points = append(commit.points, point{float64(n), at("b", 10_000, partitions, func(w *childArgs) { w.Commit = interval })})
	}
	stores := curve{name: "stores", title: "stores per record (throughput counts store updates)", multiplyByX: true}
	workers, instances := curve{name: "workers", title: "workers per instance"}, curve{name: "instances", title: "instances"}
	const many = 16 // partitions
	for n := 1; n <= many; n *= 2 {
		stores.points = append(stores.points, point{float64(n), at("k", 10_000, partitions, func(w *childArgs) { w.Stores = n })})
		workers.points = append(workers.points, point{float64(n), at("b", 10_000, many, func(w *childArgs) { w.Workers = n })})
		w := at("b", 10_000, many, nil)
		w.instances = n
		instances.points = append(instances.points, point{float64(n), w})
	}
	return []curve{keys, live, parts, overlap, commit, stores, workers, instances}
}

// drawCurves measures every point and writes an SVG chart for each curve.
func (b *bench) drawCurves(ctx context.Context) error {
	if err := os.MkdirAll(b.curves, 0o755); err != nil {
		return err
	}
	var failed error
	loaded := dataset{}
	for _, c := range b.curvesOf() {
		if b.points != defaultWorkloads && !slices.Contains(strings.Split(b.points, ","), c.name) {
			continue
		}
		var xs, ys []float64
		for _, p := range c.points {
			fmt.Fprintf(os.Stderr, "%s %v\n", c.name, p.x)
			if err := b.switchDataset(ctx, &loaded, p.w.data); err != nil {
				return err
			}
			y, err := b.measurePoint(ctx, p)
			if err != nil {
				failed = errors.Join(failed, fmt.Errorf("scaling benchmark %s failed with its parameter set to %v: %w", c.name, p.x, err))
				continue
			}
			if c.multiplyByX {
				y *= p.x
			}
			xs, ys = append(xs, p.x), append(ys, y)
		}
		chart := draw("thousand records per CPU-second, workload "+c.points[0].w.workload, c.title, xs, ys)
		if err := os.WriteFile(filepath.Join(b.curves, c.name+".svg"), []byte(chart), 0o644); err != nil {
			return err
		}
	}
	return failed
}

// switchDataset deletes the loaded dataset and loads next, unless they are the same.
func (b *bench) switchDataset(ctx context.Context, loaded *dataset, next dataset) error {
	if *loaded == next {
		return nil
	}
	if loaded.Topic != "" {
		if err := deleteTopic(ctx, b.adm, loaded.Topic); err != nil {
			return err
		}
	}
	*loaded = next
	return next.load(ctx, b.addr)
}

// measurePoint runs p b.reps times and returns the median throughput in thousands of records per CPU-second.
func (b *bench) measurePoint(ctx context.Context, p point) (float64, error) {
	l := &line[result]{}
	for range b.reps {
		r := b.run(ctx, p.w)
		if err := json.NewEncoder(os.Stdout).Encode(r); err != nil {
			return 0, err
		}
		l.runs = append(l.runs, r)
	}
	if mid := l.spread(perCPUSecond).mid; mid > 0 {
		return mid, nil
	}
	return 0, errors.New("scaling benchmark: no run succeeded")
}
