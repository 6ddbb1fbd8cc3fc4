package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/internal/test/kit/verify/oracle"
	"github.com/weirstream/weir/stream"
)

// processed returns a cluster whose input has been fully processed.
func processed(t *testing.T, n int) (*kfake.Cluster, []oracle.Record[oracle.Event], *instance) {
	t.Helper()
	records := input(tier.Random(t), n)
	c := kafkatest.Fake(t)
	cluster(t, c.ListenAddrs(), records)
	i := start(t, &instance{cfg: configOf(c.ListenAddrs())}, (*stream.App).RunUntilEnd)
	require.NoError(t, i.wait())
	return c, records, i
}

// Missing or out-of-range committed offsets are errors. The offset reset policy applies only to the first start.
func TestMissingOrOutOfRangeOffsetsAreFatal(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name string
		do   func(context.Context, *kadm.Client) error
		want string
	}{
		{"all lost", func(ctx context.Context, a *kadm.Client) error {
			_, err := a.DeleteGroup(ctx, "job")
			return err
		}, `^task (0|1)_\d cannot start: consumer group job has no committed offset for topic (in|job-by-user-repartition), partition \d, ` +
			`but .*(changelog job-chains-changelog holds state|some of its records were already processed|` +
			`repartition topic job-by-user-repartition holds records)`},
		{"lost for the stateful task", deleteOffset("job-by-user-repartition", 1),
			"^task 1_1 cannot start: consumer group job has no committed offset for topic job-by-user-repartition, partition 1, but "},
		{"before the log", func(ctx context.Context, a *kadm.Client) error {
			o := kadm.Offsets{}
			o.AddOffset(in.Name, 2, 3, -1)
			_, err := a.CommitOffsets(ctx, "job", o)
			d := kadm.Offsets{}
			d.AddOffset(in.Name, 2, 10, -1)
			_, derr := a.DeleteRecords(ctx, d)
			return errors.Join(err, derr)
		}, "^task 0_2 cannot start: consumer group job: topic in, partition 2: committed offset 3 is below the log start offset 10: "},
		{"after the log", func(ctx context.Context, a *kadm.Client) error {
			o := kadm.Offsets{}
			o.AddOffset(in.Name, 0, 1_000_000, -1)
			_, err := a.CommitOffsets(ctx, "job", o)
			return err
		}, "^task 0_0 cannot start: consumer group job: topic in, partition 0: committed offset 1000000 is beyond the end of the log"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			c, records, i := processed(t, 200)
			r, ctx := reader(t, c.ListenAddrs())
			before, _ := history(ctx, t, r, "echo")
			require.NoError(t, test.do(ctx, r.Admin()))
			fill(t, c.ListenAddrs(), records[:20])
			next := start(t, &instance{cfg: i.cfg, fs: i.fs}, (*stream.App).RunUntilEnd)
			require.Regexp(t, test.want, next.wait())
			after, _ := history(ctx, t, r, "echo")
			if test.name == "all lost" {
				require.Equal(t, before, after, "something was processed again")
			}
		})
	}
}

// Task 0_1 reads only the wider input. The deleted offsets give the state after a first start in which only that task has run.
func TestFirstStartOfInputsWithDifferentPartitionCounts(t *testing.T) {
	t.Parallel()
	addrs := kafkatest.Fake(t).ListenAddrs()
	for topic, partitions := range map[string]int32{"narrow": 1, "wide": 2, "counts": 1} {
		kafkatest.CreateTopic(t, addrs, topic, partitions, nil)
	}
	top := func() *stream.Topology {
		top := stream.New("job")
		top.Stream(asText("narrow")).Merge(top.Stream(asText("wide"))).GroupBy("by", stream.Identity).Count("all").Updates().
			Map(func(n int64) string { return fmt.Sprint(n) }).To(asText("counts"))
		return top
	}
	run := func(topic string, partition int32) error {
		kafkatest.Produce(t, addrs, &kgo.Record{Topic: topic, Partition: partition, Value: []byte("a")})
		return start(t, &instance{cfg: configOf(addrs), top: top}, (*stream.App).RunUntilEnd).wait()
	}
	r, ctx := reader(t, addrs)
	require.NoError(t, run("wide", 1))
	require.NoError(t, errors.Join(deleteOffset("narrow", 0)(ctx, r.Admin()), deleteOffset("wide", 0)(ctx, r.Admin())))
	require.NoError(t, run("narrow", 0))
	counts, _ := history(ctx, t, r, "counts")
	require.Equal(t, []string{"1", "2"}, counts["a"])

	require.NoError(t, deleteOffset("narrow", 0)(ctx, r.Admin()))
	require.ErrorContains(t, run("narrow", 0), "no committed offset for topic narrow", "its task has started, so the offset was lost")
}

func deleteOffset(topic string, partition int32) func(context.Context, *kadm.Client) error {
	return func(ctx context.Context, a *kadm.Client) error {
		set := kadm.TopicsSet{}
		set.Add(topic, partition)
		resp, err := a.DeleteOffsets(ctx, "job", set)
		return errors.Join(err, resp.Error())
	}
}

// The committed offset skips trailing transaction markers, so lag reaches zero and a restart reprocesses nothing.
func TestInputEndsInTransactions(t *testing.T) {
	t.Parallel()
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		t.Run(fmt.Sprintf("commit=%v", end), func(t *testing.T) {
			t.Parallel()
			addrs := kafkatest.Fake(t).ListenAddrs()
			records := input(tier.Random(t), 300)
			cluster(t, addrs, nil)
			inTransaction(t, addrs, kafka(records), kgo.TryCommit)
			if end == kgo.TryAbort {
				inTransaction(t, addrs, kafka(records[:9]), kgo.TryAbort)
			}
			i := start(t, &instance{cfg: configOf(addrs)}, (*stream.App).Run)
			r, ctx := reader(t, addrs)
			kafkatest.Eventually(t, waitTimeout, func() error { return inputLag(ctx, r) })
			require.NoError(t, i.stop())
			before, _ := history(ctx, t, r, "echo")
			i = start(t, &instance{cfg: i.cfg, fs: i.fs}, (*stream.App).RunUntilEnd)
			require.NoError(t, i.wait())
			after, _ := history(ctx, t, r, "echo")
			require.Equal(t, before, after)
			check(t, addrs, records, i.fs)
		})
	}
}

func inTransaction(t *testing.T, addrs []string, records []*kgo.Record, end kgo.TransactionEndTry) {
	t.Helper()
	cl := kafkatest.NewClient(t, addrs, kgo.TransactionalID("somebody"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, cl.BeginTransaction())
	ctx := context.Background()
	for _, r := range records {
		cl.Produce(ctx, r, nil)
	}
	require.NoError(t, cl.Flush(ctx))
	require.NoError(t, cl.EndTransaction(ctx, end))
	cl.Close()
}

// Purging a repartition topic never deletes beyond the committed offset, even with frequent purges and crashes.
func TestPurgeNeverAheadOfCommits(t *testing.T) {
	t.Parallel()
	seed := seedOf(t)
	rng := rand.New(rand.NewPCG(uint64(seed), 0))
	records := input(rng, 900)
	c := kafkatest.Fake(t)
	cluster(t, c.ListenAddrs(), records)
	r, ctx := reader(t, c.ListenAddrs())
	var purged atomic.Int64
	c.ControlKey(int16(kmsg.DeleteRecords), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		done := make(chan error, 1)
		go func() {
			offsets, err := r.Admin().FetchOffsets(ctx, "job")
			for _, topic := range req.(*kmsg.DeleteRecordsRequest).Topics {
				for _, p := range topic.Partitions {
					o, ok := offsets.Lookup(topic.Topic, p.Partition)
					if ok && o.At < p.Offset {
						err = errors.Join(err, fmt.Errorf("%s, partition %d: committed %d, to be deleted %d", topic.Topic, p.Partition, o.At, p.Offset))
					}
					purged.Add(1)
				}
			}
			done <- err
		}()
		c.SleepControl(func() {
			if err := <-done; err != nil {
				t.Error(err)
			}
		})
		return nil, nil, false
	})
	fs := vfs.NewCrashableMem()
	for n := range 5 {
		left := runUntilCrash(t, &instance{cfg: configOf(c.ListenAddrs()), purgeEvery: 1, fs: fs},
			crash{points[rng.IntN(len(points))], 3 + n, 50}, seed)
		if left == nil {
			break
		}
		fs = left
	}
	last := start(t, &instance{cfg: configOf(c.ListenAddrs()), purgeEvery: 1, fs: fs}, (*stream.App).RunUntilEnd)
	require.NoError(t, last.wait())
	require.Positive(t, purged.Load(), "nothing was purged")
	check(t, c.ListenAddrs(), records, last.fs)
}
