package flights_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/examples/flights"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/disk"
	"github.com/weirstream/weir/internal/test/kit/faultnet"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// Before EndTxn, the restart must abort the output and produce it again. After it, Kafka is ahead of the disk, and nothing may repeat.
func TestCrashDuringCommitDoesNotChangeResults(t *testing.T) {
	for _, at := range []checkpoint.Point{checkpoint.BeforeEnd, checkpoint.AfterEnd} {
		t.Run(string(at), func(t *testing.T) {
			tr := trial{job: flights.Default, data: "month", partitions: 1, partitionKey: "flight"} // sessions have an answer for one
			tr.cfg = stream.Config{Instance: "one", Workers: 1, CommitInterval: 10 * time.Millisecond, CheckpointAge: 20 * time.Millisecond}
			tr.setUp(t, kafkatest.Fake(t).ListenAddrs())
			records := tr.records(t)
			third := len(records) / 3

			left := runUntilCrash(t, tr, at, records[:third], records[third:2*third])
			kafkatest.Produce(t, tr.cfg.Brokers, records[2*third:]...)
			hooks.Override(&tr.cfg, hooks.Replacements{FS: disk.FS{MemFS: left}})
			tr.finish(t)

			requireAnswers(t, &tr)
			if at == checkpoint.BeforeEnd {
				written := kafkatest.ReadAll(t, tr.cfg.Brokers, tr.job.Hours().Name, kgo.ReadUncommitted())[0]
				require.Greater(t, int64(len(written)), tr.hours(t).Finals, "the crash aborted no output")
			}
		})
	}
}

// runUntilCrash waits for results of the first records, adds the next ones, and crashes in a commit that has output. It returns the
// synced part of the disk.
func runUntilCrash(t *testing.T, tr trial, at checkpoint.Point, first, next []*kgo.Record) *vfs.MemFS {
	t.Helper()
	admin := kadm.NewClient(kafkatest.NewClient(t, tr.cfg.Brokers))
	fs := vfs.NewCrashableMem()
	network := &faultnet.Proxy{Upstream: kafkatest.Dial, Select: func(kmsg.Request) *faultnet.Fault { return nil }}
	var armed, hasOutput atomic.Bool
	var left atomic.Pointer[vfs.MemFS]
	hook := func(p checkpoint.Point) error {
		if left.Load() != nil {
			return errors.New("already crashed")
		}
		if armed.Load() && p == checkpoint.BeforeEnd {
			hasOutput.Store(hasUncommittedRecords(t, admin, tr.job.Hours().Name))
		}
		if p != at || !hasOutput.Load() {
			return nil
		}
		network.Cut()
		left.Store(disk.Crashed(fs, 0, 0))
		return errors.New("injected crash")
	}
	hooks.Override(&tr.cfg, hooks.Replacements{FS: disk.FS{MemFS: fs}, Hook: hook, Client: []kgo.Opt{kgo.Dialer(network.Dial)}})

	kafkatest.Produce(t, tr.cfg.Brokers, first...)
	app := tr.build(t)
	run := apptest.Start(t, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
		defer cancel()
		return app.Run(ctx)
	})
	kafkatest.Eventually(t, time.Minute, func() error {
		if tr.hours(t).Finals == 0 || tr.sessions(t).Finals == 0 {
			return errors.New("the windows have not committed any output, so there may be no state to restore")
		}
		return nil
	})
	armed.Store(true)
	kafkatest.Produce(t, tr.cfg.Brokers, next...)
	var crash *checkpoint.CrashError
	require.ErrorAs(t, run.Wait(), &crash)
	return left.Load()
}

// hasUncommittedRecords reports whether an open transaction has written to the topic's only partition.
func hasUncommittedRecords(t *testing.T, admin *kadm.Client, topic string) bool {
	stable, err := admin.ListCommittedOffsets(t.Context(), topic)
	assert.NoError(t, errors.Join(err, stable.Error()))
	ends, err := admin.ListEndOffsets(t.Context(), topic)
	assert.NoError(t, errors.Join(err, ends.Error()))
	return stable[topic][0].Offset < ends[topic][0].Offset
}
