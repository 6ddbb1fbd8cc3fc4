package lanes

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// Half of the input arrives after the first round. In each round, one writer fails for a while, so that the other finishes first.
func TestEachRoundOfBackfillIsOrdered(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f := newFixture(t)
		kafkatest.CreateTopic(t, f.addrs, "copy", 1, nil)
		f.config.Workers = 2
		release := func(backfills bool) *stream.App {
			top, failures := stream.New(app), map[int64]*int{1: new(0), 201: new(0)}
			stops := func(n int64) bool {
				if !backfills || failures[n] == nil {
					return false
				}
				*failures[n]++
				return *failures[n] < 5
			}
			in := top.Stream(stream.NewTopic[string, int64]("in", serde.String, gate[int64]{serde.JSON[int64](), stops}))
			numbers := in.SelectKey(keyOf).Repartition("rekeyed")
			numbers.To(stream.NewTopic("copy", serde.String, serde.JSON[int64]()))
			if backfills {
				numbers.To(stream.NewTopic("out", serde.String, serde.JSON[int64]()))
				top.Backfill("out", 1)
			}
			built, err := top.Build(f.config)
			require.NoError(t, err)
			return built
		}
		records := backlog(400, alternating)
		process := func(half int64) {
			f.send(records[200*(half-1) : 200*half]...)
			f.awaitCommitted(0, 100*half)
			f.awaitCommitted(1, 100*half)
		}
		apptest.Start(t, release(false).Run)
		process(1)
		job := hooks.JobOf(release(true))
		job.Out, job.Progress = io.Discard, io.Discard
		_, err := deploy.Run(t.Context(), job, deploy.Options{Dest: t.TempDir(), Hook: func(at restore.Point) error {
			if at == deploy.AfterSavepoint {
				require.Equal(t, inOrder(200), f.awaitOutput(200))
				process(2)
			}
			return nil
		}})
		require.NoError(t, err)
		require.Equal(t, inOrder(400), f.awaitOutput(400))
	})
}
