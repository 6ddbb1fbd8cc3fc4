//go:build unix

package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os/exec"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/suite/upgrade/rekeyed"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const rekeyedPartitions = 3

// The instances are static members, whose restarts cause no rebalance by themselves.
func TestReleasedJobRollsToFormat2AndBack(t *testing.T) {
	addrs := kafkatest.Shared(t).Addrs()
	kafkatest.CreateTopic(t, addrs, rekeyed.In, rekeyedPartitions, nil)
	kafkatest.CreateTopic(t, addrs, rekeyed.Out, 1, nil)
	kafkatest.CreateTopic(t, addrs, rekeyed.Counts, 1, nil)
	dirs, partials := map[string]string{"a": t.TempDir(), "b": t.TempDir()}, &partialCounter{}
	binary := build(t, cmp.Or(*release, "c6150998"), "rekeyed/instance")
	const released = 0
	start := func(instance string, format int) (stop func()) {
		if format == released {
			p := streamruntest.Launch(t, exec.Command(binary, "-brokers", addrs[0], "-instance", instance, "-workers", "1",
				"-state-dir", dirs[instance]))
			p.AwaitOutput(t, &p.Err, `msg="task (runs|started)"`)
			return func() { require.NoError(t, p.Stop(t, syscall.SIGTERM)) }
		}
		log := &apptest.Log{}
		log.ShowOnFailure(t)
		app, err := rekeyed.Topology().Build(stream.Config{
			Brokers: addrs, Instance: instance, Workers: 1, RepartitionFormat: format, Logger: log.Logger(), StateDir: dirs[instance],
			Client: []kgo.Opt{kgo.WithHooks(partials)},
		})
		require.NoError(t, err)
		run := apptest.Start(t, app.Run)
		log.Await(t, "task started")
		return run.Stop
	}
	sent, producer := 0, kafkatest.NewClient(t, addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	load := apptest.Start(t, func(ctx context.Context) (err error) {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil && err == nil; <-tick {
			r := &kgo.Record{Topic: rekeyed.In, Partition: int32(sent % rekeyedPartitions), Value: fmt.Append(nil, sent)}
			err = producer.ProduceSync(context.WithoutCancel(ctx), r).FirstErr()
			sent++
		}
		return err
	})
	stops := map[string]func(){"a": start("a", released), "b": start("b", released)}
	for _, step := range []struct {
		instance      string
		format, group int
	}{{"a", 2, 1}, {"b", 2, 2}, {"a", 1, 1}, {"b", 1, 1}, {"a", released, 1}, {"b", released, 1}} {
		stops[step.instance]()
		stops[step.instance] = start(step.instance, step.format)
		awaitCommitsInFormat(t, addrs, step.group)
		if step.format == 2 {
			require.Equal(t, step.group == 2, partials.Load() > 0, "partial aggregates need the whole group")
		}
	}
	load.Stop()
	requireRekeyedOnce(t, addrs, sent)
	requireCountedOnce(t, addrs, sent)
}

type partialCounter struct{ atomic.Int64 }

func (n *partialCounter) OnProduceRecordBuffered(r *kgo.Record) {
	if flow.IsPartial(r.Headers) {
		n.Add(1)
	}
}

func requireCountedOnce(t *testing.T, addrs []string, sent int) {
	want, got := map[string]int64{}, map[string]int64{}
	for n := range sent {
		want[strconv.Itoa(n%10)]++
	}
	kafkatest.Eventually(t, time.Minute, func() error {
		for _, r := range kafkatest.ReadAll(t, addrs, rekeyed.Counts, kgo.ReadCommitted())[0] {
			got[string(r.Key)], _ = serde.Int64.Decode(r.Value)
		}
		if !maps.Equal(want, got) {
			return fmt.Errorf("the counts are %v, not %v", got, want)
		}
		return nil
	})
}

// awaitCommitsInFormat waits until every input has advanced, and has the offset metadata of a format.
func awaitCommitsInFormat(t *testing.T, addrs []string, format int) {
	t.Helper()
	before := kafkatest.CommittedOffsets(t, addrs, rekeyed.App)
	kafkatest.Eventually(t, time.Minute, func() error {
		now := kafkatest.CommittedOffsets(t, addrs, rekeyed.App)
		for _, topic := range []string{rekeyed.In, rekeyed.Repartition, rekeyed.Combined} {
			for p := range int32(rekeyedPartitions) {
				meta, err := checkpoint.DecodeMeta(now[topic][p].Metadata)
				require.NoError(t, err)
				isOrdered := format == 2 && topic != rekeyed.Combined
				if now[topic][p].At <= before[topic][p].At || isOrdered != (meta.Order != "") {
					return fmt.Errorf("%s, partition %d, has not advanced in format %d", topic, p, format)
				}
			}
		}
		return nil
	})
}

// requireRekeyedOnce requires each number once, and those of one key and source partition in order.
func requireRekeyedOnce(t *testing.T, addrs []string, sent int) {
	var results []*kgo.Record
	kafkatest.Eventually(t, time.Minute, func() error {
		if results = kafkatest.ReadAll(t, addrs, rekeyed.Out, kgo.ReadCommitted())[0]; len(results) < sent {
			return fmt.Errorf("%d of %d results", len(results), sent)
		}
		return nil
	})
	const paths = 10 * rekeyedPartitions
	var seen [paths]int
	for _, r := range results {
		n, err := strconv.Atoi(string(r.Value))
		require.NoError(t, err)
		require.Equal(t, seen[n%paths], n/paths, "number %d", n)
		seen[n%paths]++
	}
}
