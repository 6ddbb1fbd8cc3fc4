package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/cmd/chaos/load"
	"github.com/weirstream/weir/internal/test/kit/childapp"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
)

// A harness controls the brokers, instances and input of a run.
type harness struct {
	options
	standbys    int
	cluster     *kafkatest.Cluster
	admin       *kadm.Client
	instances   childapp.Instances
	source      *source
	input       *load.Loader
	watch       *outputWatcher
	report      *reporter
	dir         string
	reprocessed int64 // records reprocessed so far
}

// instances is the initial number of instances. One event adds another.
const instances = 3

func newHarness(o options, standbys int, cluster *kafkatest.Cluster, r *reporter, dir string) (*harness, error) {
	g := &harness{options: o, standbys: standbys, cluster: cluster, instances: childapp.NewInstances(instances+1, dir), report: r, dir: dir}
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...))
	if err != nil {
		return nil, err
	}
	g.admin = kadm.NewClient(client)
	forever := "-1"
	for _, topic := range []string{input.Name, counts.Name} {
		_, err := g.admin.CreateTopic(context.Background(), int32(o.tasks), -1, map[string]*string{"retention.ms": &forever}, topic)
		if err != nil {
			return nil, fmt.Errorf("create topic %s: %w", topic, err)
		}
	}
	g.source = newSource(o.tasks, g.keys())
	if o.old {
		g.source.age = standbyAgeDays * day
	}
	g.input, err = load.New(cluster.Addrs(), g.source)
	if err != nil {
		return nil, err
	}
	g.watch, err = newOutputWatcher(cluster.Addrs())
	return g, err
}

// keys returns the number of keys needed for the requested state size.
func (g *harness) keys() int64 { return g.state / rowSize * int64(g.tasks) }

func (g *harness) close() {
	for _, s := range g.instances.Living() {
		s.Kill()
	}
	g.watch.client.Close()
	g.input.Close()
	g.admin.Close()
}

func (g *harness) start(s *childapp.Instance) error {
	job := appName
	if g.old {
		job = deduplicatingJob
	}
	return s.Start(g.dir, childapp.Config{Job: job, Brokers: strings.Join(g.cluster.Addrs(), ","), Standbys: g.standbys},
		func(time.Time, childapp.EventKind, string, string) {})
}

// run loads the state, then measures the events or runs the soak test.
func (g *harness) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go g.watch.read(ctx)
	for _, s := range g.instances[:instances] {
		if err := g.start(s); err != nil {
			return err
		}
	}
	began := time.Now()
	if err := errors.Join(g.input.Write(ctx, g.keys()), g.drain(ctx)); err != nil {
		return err
	}
	// Brokers and instances share a disk. Sync now, or the first shutdown would wait for the whole initial load.
	measure.FlushPageCache()
	g.report.logf("%d tasks have %d MB of state each, after %v", g.tasks, g.state/1e6, time.Since(began).Round(time.Second))
	if err := g.settle(ctx); err != nil {
		return err
	}
	if g.old {
		return g.measureOldStandby(ctx)
	}
	if g.steady > 0 {
		return g.soak(ctx)
	}
	if err := g.warmUpBrokers(ctx); err != nil {
		return err
	}
	for _, e := range events {
		if err := g.measure(ctx, e); err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
	}
	return nil
}

// warmUpBrokers sends steady input, with rolling restarts during the first half of the time. A JVM interprets the requests that it has
// rarely seen, and a restart sends many that commits do not. Compiling them also takes cores from the instances.
func (g *harness) warmUpBrokers(ctx context.Context) error {
	flow, stop := context.WithCancel(ctx)
	defer stop()
	defer time.AfterFunc(g.warmUp, stop).Stop()
	sent := make(chan error, 1)
	go func() { sent <- g.input.Pace(flow, g.rate, func() int64 { return 0 }) }()
	for began := time.Now(); time.Since(began) < g.warmUp/2; {
		if err := g.rollingRestart(ctx); err != nil {
			return err
		}
	}
	return errors.Join(<-sent, g.drain(ctx))
}

// settleLimit is how long a wait may go without progress. Large state takes long to restore.
const settleLimit = 10 * time.Minute

// settle waits until all tasks run.
func (g *harness) settle(ctx context.Context) error {
	return g.await(ctx, "all tasks run", func() bool { return g.instances.Settled(g.tasks) })
}

// awaitStandbys waits until all standby replicas are ready.
func (g *harness) awaitStandbys(ctx context.Context) error {
	return g.await(ctx, "all standbys are ready", func() bool {
		living := g.instances.Living()
		copies := 0.0
		for _, s := range living {
			copies += s.Now().Copies
		}
		return int(copies) >= g.tasks*min(g.standbys, len(living)-1)
	})
}

// await polls done. Restore progress resets its timeout.
func (g *harness) await(ctx context.Context, what string, done func() bool) error {
	moved, left := time.Now(), -1.0
	for !done() {
		remaining := 0.0
		for _, s := range g.instances.Living() {
			remaining += s.Now().Remaining - s.Now().Copies
		}
		if remaining != left {
			moved, left = time.Now(), remaining
		}
		if time.Since(moved) > settleLimit {
			return fmt.Errorf("timed out waiting until %s: no progress for %v", what, settleLimit)
		}
		if err := sleep.For(ctx, 5*time.Millisecond); err != nil {
			return err
		}
		for _, s := range g.instances {
			if s.Process != nil && !s.Alive() && s.Unexpected() != "" {
				return errors.New(s.Unexpected())
			}
		}
	}
	return nil
}

// drain waits until all input is processed and updates the count of reprocessed records.
func (g *harness) drain(ctx context.Context) error {
	if err := g.input.Settle(ctx); err != nil {
		return err
	}
	for {
		lags, err := g.admin.Lag(ctx, appName)
		if lag, ok := lags[appName]; err == nil && ok && lag.Error() == nil && len(lag.Lag) > 0 && lag.Lag.Total() == 0 {
			break
		}
		if err := sleep.For(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	processed := int64(0)
	for _, s := range g.instances {
		if count, err := os.ReadFile(s.Dir + ".processed"); err == nil && len(count) == 8 {
			processed += int64(binary.NativeEndian.Uint64(count))
		}
	}
	g.reprocessed = processed - g.input.Written.Load()
	return nil
}
