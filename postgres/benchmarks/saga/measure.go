package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/internal/test/kit/proc"
)

const saturated = "saturated"

// A result describes one load of one variant, from the first start to the last verified outcome.
type result struct {
	Variant    string  `json:"variant"`
	Load       string  `json:"load"`
	Durability string  `json:"durability"`
	Sagas      int     `json:"sagas"`
	PerSecond  float64 `json:"sagas_per_s"`
	PerCPU     float64 `json:"sagas_per_cpu_s"` // of the application and the server together
	AppCPU     float64 `json:"app_cpu_s"`       // this process: coordinator, participants, load generator and verification
	ServerCPU  float64 `json:"server_cpu_s"`
	P50        float64 `json:"p50_ms"`
	P99        float64 `json:"p99_ms"`
}

// A driver generates load for one system.
type driver struct {
	variant
	system system
	ledger *ledger
	next   int // order ID
}

func measureVariant(ctx context.Context, v variant, o options) (results []result, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.warmUp+o.saturate+o.paced+5*time.Minute)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	d := &driver{variant: v, ledger: newLedger(fail)}
	if d.system, err = v.open(ctx, d.ledger); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.system.close()) }()
	for i, load := range []struct {
		name string
		run  func() error
	}{
		{"first saga", func() error { d.start(time.Now()); return nil }},
		{"warm-up", func() error { return d.saturate(ctx, o.warmUp) }},
		{saturated, func() error { return d.saturate(ctx, o.saturate) }},
		{fmt.Sprint(o.rate, "/s"), func() error { return d.pace(ctx, o.paced, o.rate) }},
	} {
		r, err := d.measure(ctx, load.name, load.run)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", load.name, err)
		}
		if i >= 2 {
			results = append(results, r)
		}
	}
	return results, nil
}

func (d *driver) start(due time.Time) {
	d.ledger.begin(d.next, due)
	d.system.start(newOrder(d.next))
	d.next++
}

// saturate starts a saga whenever one ends.
func (d *driver) saturate(ctx context.Context, duration time.Duration) error {
	for end := time.Now().Add(duration); time.Now().Before(end); {
		if err := d.ledger.awaitOpen(ctx, d.inFlight-1); err != nil {
			return err
		}
		d.start(time.Now())
	}
	return nil
}

// pace starts sagas at a fixed rate. Latency counts from the scheduled start, so a stall cannot hide.
func (d *driver) pace(ctx context.Context, duration time.Duration, rate int) error {
	began := time.Now()
	for i := 0; ; i++ {
		offset := time.Duration(i) * time.Second / time.Duration(rate)
		if offset >= duration {
			return nil
		}
		select {
		case <-time.After(time.Until(began.Add(offset))):
			d.start(began.Add(offset))
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (d *driver) measure(ctx context.Context, name string, load func() error) (result, error) {
	runtime.GC() // the garbage of the previous load or variant
	began := time.Now()
	appBefore, serverBefore, err := d.cpu()
	if err == nil {
		err = load()
	}
	if err == nil {
		err = d.ledger.awaitOpen(ctx, 0)
	}
	took := time.Since(began)
	app, server, cpuErr := d.cpu()
	if err = errors.Join(err, cpuErr); err != nil {
		return result{}, err
	}
	latencies := d.ledger.takeLatencies()
	n := len(latencies)
	r := result{
		Variant: d.name, Load: name, Durability: d.durability, Sagas: n, PerSecond: float64(n) / took.Seconds(),
		AppCPU: (app - appBefore).Seconds(), ServerCPU: (server - serverBefore).Seconds(),
		P50: measure.Quantile(latencies, 0.5).Seconds() * 1000, P99: measure.Quantile(latencies, 0.99).Seconds() * 1000,
	}
	r.PerCPU = float64(n) / (r.AppCPU + r.ServerCPU)
	return r, nil
}

func (d *driver) cpu() (app, server time.Duration, err error) {
	server, err = d.system.serverCPU()
	return proc.OwnCPU(), server, err
}

// report prints all results, and compares Weir's with the best one of DBOS under the same load.
func report(w io.Writer, results []result) {
	best := map[string]float64{}
	for _, r := range results {
		if !isWeir(r.Variant) {
			best[r.Load] = max(best[r.Load], r.PerCPU)
		}
	}
	fmt.Fprintln(w, "| Variant | Load | Sagas per second | Per CPU-second | Ratio to DBOS | Server's share | p50, ms | p99, ms | Durability |")
	fmt.Fprintln(w, "|---|---|--:|--:|--:|--:|--:|--:|---|")
	for _, first := range []bool{true, false} {
		for _, r := range results {
			if (r.Load == saturated) != first {
				continue
			}
			ratio := "-"
			if best[r.Load] > 0 {
				ratio = fmt.Sprintf("%.2f", r.PerCPU/best[r.Load])
			}
			durability, _, _ := strings.Cut(r.Durability, ";")
			fmt.Fprintf(w, "| `%s` | %s | %.0f | %.0f | %s | %.0f%% | %.1f | %.1f | %s |\n", r.Variant, r.Load, r.PerSecond, r.PerCPU, ratio,
				100*r.ServerCPU/(r.AppCPU+r.ServerCPU), r.P50, r.P99, durability)
		}
	}
}
