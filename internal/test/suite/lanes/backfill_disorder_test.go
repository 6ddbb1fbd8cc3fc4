package lanes

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// backfillInTwoRounds backfills the sink "out", with a lookup of current rows on the way. It returns the log of the deployment.
func (f *fixture) backfillInTwoRounds(first, second []*kgo.Record) *apptest.Log {
	kafkatest.CreateTopic(f.t, f.addrs, "copy", 1, nil)
	kafkatest.CreateTopic(f.t, f.addrs, "rows", 2, nil)
	topic := func(name string) stream.Topic[string, int64] {
		return stream.NewTopic(name, serde.String, serde.JSON[int64]())
	}
	release := func(backfills bool) *stream.App {
		top := stream.New(app)
		numbers := top.Stream(topic("in")).LeftJoinTable(top.Table(topic("rows")), func(n int64, _ *int64) int64 { return n }).
			SelectKey(keyOf).Repartition("rekeyed", stream.Partitions(1))
		numbers.To(topic("copy"))
		if backfills {
			numbers.To(topic("out"))
			top.Backfill("out", 1, stream.CurrentRows("rows"))
		}
		built, err := top.Build(f.config)
		require.NoError(f.t, err)
		return built
	}
	process := func(records []*kgo.Record) {
		f.send(records...)
		for _, r := range records {
			f.awaitCommitted(r.Partition, r.Offset+1)
		}
	}
	f.send(&kgo.Record{Topic: "rows", Key: []byte("k"), Value: []byte("1"), Timestamp: time.Now()})
	apptest.Start(f.t, release(false).Run)
	process(first)
	job, log := hooks.JobOf(release(true)), &apptest.Log{}
	job.Out, job.Progress, job.Log = io.Discard, io.Discard, log.Logger()
	_, err := deploy.Run(f.t.Context(), job, deploy.Options{Dest: f.t.TempDir(), Hook: func(at restore.Point) error {
		if at == deploy.AfterSavepoint {
			process(second)
		}
		return nil
	}})
	require.NoError(f.t, err)
	return log
}

func TestBackfillCountsTheRecordsThatAnEarlierRoundHasPassed(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f, r := newFixture(t), backlog(6, alternating)
		log := f.backfillInTwoRounds([]*kgo.Record{r[0], r[2], r[4]}, []*kgo.Record{r[1], r[3], r[5]})
		f.requireEachOnce(6)
		require.Len(t, log.Lines("out of order", "records=2 "), 1, log.String())
	})
}

func TestBackfillWithCurrentRowsIsOrderedAndQuiet(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f, r := newFixture(t), backlog(12, alternating)
		log := f.backfillInTwoRounds(r[:6], r[6:])
		require.Equal(t, inOrder(12), f.awaitOutput(12))
		require.Empty(t, log.Lines("out of order"))
	})
}
