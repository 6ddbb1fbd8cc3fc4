//go:build unix

package upgrade

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/suite/upgrade/rekeyed"
	"github.com/weirstream/weir/serde"
)

const rekeyedPartitions = 3

// Records keep arriving while the instances are replaced.
func rollRepartitions(r *rollout) {
	t, addrs := r.t, kafkatest.Shared(r.t).Addrs()
	r.addrs = addrs
	kafkatest.CreateTopic(t, addrs, r.app+rekeyed.In, rekeyedPartitions, nil)
	kafkatest.CreateTopic(t, addrs, r.app+rekeyed.Out, 1, nil)
	kafkatest.CreateTopic(t, addrs, r.app+rekeyed.Counts, 1, nil)
	sent, producer := 0, kafkatest.NewClient(t, addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	load := apptest.Start(t, func(ctx context.Context) (err error) {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil && err == nil; <-tick {
			record := &kgo.Record{Topic: r.app + rekeyed.In, Partition: int32(sent % rekeyedPartitions), Value: fmt.Append(nil, sent)}
			err = producer.ProduceSync(context.WithoutCancel(ctx), record).FirstErr()
			sent++
		}
		return err
	})
	r.start("a", released, "")
	r.start("b", released, "")
	for i, step := range forwardAndBack {
		r.stop(step.instance)
		r.start(step.instance, step.to, "")
		isUpgraded := i == 1
		r.awaitCommits(!r.isFormat1 || isUpgraded)
		if i == 0 {
			r.awaitPartialAggregates() // the released instance merges them, even if it writes none
		}
	}
	load.Stop()
	r.requireRekeyedOnce(sent)
	r.requireCountedOnce(sent)
}

// awaitPartialAggregates waits until each partition of the combining topic has one.
func (r *rollout) awaitPartialAggregates() {
	found := map[int32]bool{}
	kafkatest.Eventually(r.t, time.Minute, func() error {
		for _, record := range slices.Concat(kafkatest.ReadAll(r.t, r.addrs, r.app+rekeyed.Combined, kgo.ReadCommitted())...) {
			if flow.IsPartial(record.Headers) {
				found[record.Partition] = true
			}
		}
		if len(found) < rekeyedPartitions {
			return fmt.Errorf("%d partitions have partial aggregates", len(found))
		}
		return nil
	})
}

func (r *rollout) requireCountedOnce(sent int) {
	t, addrs := r.t, r.addrs
	want, got := map[string]int64{}, map[string]int64{}
	for n := range sent {
		want[strconv.Itoa(n%10)]++
	}
	kafkatest.Eventually(t, time.Minute, func() error {
		for _, count := range kafkatest.ReadAll(t, addrs, r.app+rekeyed.Counts, kgo.ReadCommitted())[0] {
			got[string(count.Key)], _ = serde.Int64.Decode(count.Value)
		}
		if !maps.Equal(want, got) {
			return fmt.Errorf("the counts are %v, not %v", got, want)
		}
		return nil
	})
}

// awaitCommits waits until every input has advanced. With keepsOrder, no instance may have fallen back to format 1.
func (r *rollout) awaitCommits(keepsOrder bool) {
	t, addrs := r.t, r.addrs
	before := kafkatest.CommittedOffsets(t, addrs, r.app)
	kafkatest.Eventually(t, time.Minute, func() error {
		now := kafkatest.CommittedOffsets(t, addrs, r.app)
		for _, topic := range []string{r.app + rekeyed.In, r.app + rekeyed.Repartition, r.app + rekeyed.Combined} {
			for p := range int32(rekeyedPartitions) {
				meta, err := checkpoint.DecodeMeta(now[topic][p].Metadata)
				require.NoError(t, err)
				if now[topic][p].At <= before[topic][p].At {
					return fmt.Errorf("%s, partition %d, has not advanced", topic, p)
				}
				if keepsOrder && topic != r.app+rekeyed.Combined && meta.Order == "" {
					return fmt.Errorf("the task of %s, partition %d, keeps no order", topic, p)
				}
			}
		}
		return nil
	})
}

// requireRekeyedOnce requires each number once, and those of one key and source partition in order.
func (r *rollout) requireRekeyedOnce(sent int) {
	t, addrs := r.t, r.addrs
	var results []*kgo.Record
	kafkatest.Eventually(t, time.Minute, func() error {
		if results = kafkatest.ReadAll(t, addrs, r.app+rekeyed.Out, kgo.ReadCommitted())[0]; len(results) < sent {
			return fmt.Errorf("%d of %d results", len(results), sent)
		}
		return nil
	})
	const paths = 10 * rekeyedPartitions
	var seen [paths]int
	for _, result := range results {
		n, err := strconv.Atoi(string(result.Value))
		require.NoError(t, err)
		require.Equal(t, seen[n%paths], n/paths, "number %d", n)
		seen[n%paths]++
	}
}
