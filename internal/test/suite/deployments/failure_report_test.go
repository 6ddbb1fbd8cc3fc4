package deployments

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/job/inspect"
	"github.com/weirstream/weir/internal/runtime/ingest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// reportedFailure returns the failure in the group metadata of the instance, once a change has had time to get there.
func (w *world) reportedFailure() string {
	w.t.Helper()
	<-time.After(time.Minute)
	described, err := inspect.Describe(w.t.Context(), w.admin, app, nil)
	require.NoError(w.t, err)
	require.Equal(w.t, "Stable", described.State)
	return described.Members[0].Condition.Failure
}

func TestReportedFailureFollowsTheFailingPart(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		var failing atomic.Value
		failing.Store("")
		call := func(part string) error {
			if failing.Load() == part {
				return stream.Temporary(errors.New("unavailable"))
			}
			return nil
		}
		db := streamtest.NewDatabase[string, int64]()
		db.Before = func([]stream.Record[string, int64]) error { return call("sink") }
		w.start(func(top *stream.Topology) {
			top.Stream(topic("in")).TryMap(func(n int64) (int64, error) { return n, call("service") }).Into("warehouse", db)
		})
		failing.Store("sink")
		w.send("in", 0, "ann=1")
		require.Contains(t, w.reportedFailure(), "sink warehouse")

		failing.Store("service")
		w.send("in", 1, "ann=2")
		require.Contains(t, w.reportedFailure(), "transient serde or service error")

		failing.Store("")
		require.Empty(t, w.reportedFailure())
	})
}

// A reportingSource has no records. Its Open waits for the first problem, and it reports each problem that it receives.
type reportingSource struct{ problems chan error }

func (s reportingSource) Open(ctx context.Context, _ []byte) error {
	select {
	case problem := <-s.problems:
		ingest.HostOf(ctx).Report([]error{problem})
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s reportingSource) Next(ctx context.Context) ([]*kgo.Record, []byte, error) {
	return nil, nil, s.Open(ctx, nil)
}

func (reportingSource) Ack(context.Context) error { return nil }

func (reportingSource) Close() error { return nil }

func (reportingSource) Lag(context.Context) (stream.SourceLag, error) { return stream.SourceLag{}, nil }

func TestCaptureThatStartsOrCopiesIsNotReportedAsFailing(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		source := reportingSource{make(chan error)}
		w.launch(func(top *stream.Topology) {
			top.Stream(topic("in")).To(topic("out"))
			tablehooks.AddCapture(top, tablehooks.Capture{
				Database: "shop", Topics: []string{"in"}, Source: func(string) any { return source },
				Check: func(context.Context, string, tablehooks.Progress) error { return nil },
			})
		})
		require.Empty(t, w.reportedFailure())
		require.ErrorContains(t, w.app.Ready(), "ingestion is starting")

		source.problems <- ingest.Unfinished{Err: errors.New("table orders is being copied")}
		require.Empty(t, w.reportedFailure())
		require.ErrorContains(t, w.app.Ready(), "table orders is being copied")

		source.problems <- errors.New("table orders has no primary key")
		require.Contains(t, w.reportedFailure(), "table orders has no primary key")
	})
}

func TestStalledRestoreIsReportedAsFailing(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(balances(1))
		w.send("in", 0, "ann=100")
		w.settle()
		w.stop()

		blocker := kafkatest.NewClient(t, w.addrs, kgo.TransactionalID("blocker"), kgo.TransactionTimeout(10*time.Minute))
		require.NoError(t, blocker.BeginTransaction())
		open := &kgo.Record{Topic: app + "-balances-changelog", Key: []byte("ann"), Value: []byte("0")}
		require.NoError(t, blocker.ProduceSync(t.Context(), open).FirstErr())
		w.launch(balances(1))
		require.Contains(t, w.reportedFailure(), "streamrun txn list")

		require.NoError(t, blocker.EndTransaction(t.Context(), kgo.TryAbort))
		require.Empty(t, w.reportedFailure())
		require.NoError(t, w.app.Ready())
	})
}
