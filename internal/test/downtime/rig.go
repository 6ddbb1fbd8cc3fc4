package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/chaos/load"
	"github.com/weirstream/weir/internal/test/chaos/process"
	"github.com/weirstream/weir/internal/test/kafkatest"
)

// A rig is what the events act on.
type rig struct {
	options
	standbys int
	cluster  *kafkatest.Cluster
	admin    *kadm.Client
	slots    process.Instances
	input    *load.Loader
	watch    *watch
	report   *reporter
	dir      string
	again    int64 // records that have been done again so far
}

// instances is how many there are at first; there is one more for the event that adds it.
const instances = 3

func newRig(o options, standbys int, cluster *kafkatest.Cluster, r *reporter, dir string) (*rig, error) {
	g := &rig{options: o, standbys: standbys, cluster: cluster, slots: process.NewInstances(instances+1, dir), report: r, dir: dir}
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
	g.input, err = load.New(cluster.Addrs(), newSource(o.tasks, g.keys()))
	if err != nil {
		return nil, err
	}
	g.watch, err = newWatch(cluster.Addrs())
	return g, err
}

// keys is how many make up the state.
func (g *rig) keys() int64 { return g.state / rowSize * int64(g.tasks) }

func (g *rig) close() {
	for _, s := range g.slots.Living() {
		s.Kill()
	}
	g.watch.client.Close()
	g.input.Close()
	g.admin.Close()
}

func (g *rig) start(s *process.Instance) error {
	return s.Start(g.dir, process.Config{Job: appName, Brokers: strings.Join(g.cluster.Addrs(), ","), Standbys: g.standbys},
		func(time.Time, process.Happening, string, string) {})
}

// through is a run: the state is made, and then everything happens.
func (g *rig) through(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go g.watch.read(ctx)
	for _, s := range g.slots[:instances] {
		if err := g.start(s); err != nil {
			return err
		}
	}
	began := time.Now()
	if err := errors.Join(g.input.Write(ctx, g.keys()), g.drain(ctx)); err != nil {
		return err
	}
	// Brokers and instances share a disk: a stop, which waits for it, would wait for all that was loaded.
	syscall.Sync()
	g.report.say("%d tasks have %d MB of state each, after %v", g.tasks, g.state/1e6, time.Since(began).Round(time.Second))
	if err := g.settle(ctx); err != nil {
		return err
	}
	if g.steady > 0 {
		return g.steadily(ctx)
	}
	for _, e := range events {
		if err := g.measure(ctx, e); err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
	}
	return nil
}

// settleLimit is for how long nothing may change while something is waited for: large states take long to copy.
const settleLimit = 10 * time.Minute

// settle waits until all tasks run.
func (g *rig) settle(ctx context.Context) error {
	return g.await(ctx, "all tasks run", func() bool { return g.slots.Settled(g.tasks) })
}

// copied waits until each task has as many standbys as it should.
func (g *rig) copied(ctx context.Context) error {
	return g.await(ctx, "all standbys are ready", func() bool {
		living := g.slots.Living()
		copies := 0.0
		for _, s := range living {
			copies += s.Now().Copies
		}
		return int(copies) >= g.tasks*min(g.standbys, len(living)-1)
	})
}

// await waits for something that restores may hold up.
func (g *rig) await(ctx context.Context, what string, done func() bool) error {
	moved, left := time.Now(), -1.0
	for !done() {
		remaining := 0.0
		for _, s := range g.slots.Living() {
			remaining += s.Now().Remaining - s.Now().Copies
		}
		if remaining != left {
			moved, left = time.Now(), remaining
		}
		if time.Since(moved) > settleLimit {
			return fmt.Errorf("it is not so that %s, and nothing has changed for %v", what, settleLimit)
		}
		if err := sleep.For(ctx, 5*time.Millisecond); err != nil {
			return err
		}
		for _, s := range g.slots {
			if s.Process != nil && !s.Alive() && s.Unexpected() != "" {
				return errors.New(s.Unexpected())
			}
		}
	}
	return nil
}

// drain waits until all input is counted, and finds out how many records were done again so far.
func (g *rig) drain(ctx context.Context) error {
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
	for _, s := range g.slots {
		if count, err := os.ReadFile(s.Dir + ".processed"); err == nil && len(count) == 8 {
			processed += int64(binary.NativeEndian.Uint64(count))
		}
	}
	g.again = processed - g.input.Written.Load()
	return nil
}
