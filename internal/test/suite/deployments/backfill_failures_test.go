package deployments

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// balancesWithout sums all payments but those of one amount, which become dead letters.
func balancesWithout(amount int64, repartitions bool) release {
	return func(top *stream.Topology) {
		payments := top.Stream(topic("in"), stream.OnError(stream.DeadLetter("failed")))
		if repartitions {
			payments = payments.Repartition("again")
		}
		payments.TryMap(rejecting(amount)).GroupByKey().Reduce("balances", add).Updates().To(topic("out"))
	}
}

func TestBackfillLosesNoRecordWithoutADeadLetter(t *testing.T) {
	for name, repartitions := range map[string]bool{"source": false, "repartition topic": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(balancesWithout(13, repartitions))
				w.send("in", 0, "ann=10", "ann=13", "bob=500")
				w.hasRows("out", "ann=10", "bob=500")
				w.deploy(balancesWithout(13, repartitions).backfill("balances", 1)) // ann's payment fails again, and has its dead letter

				stricter := balancesWithout(500, repartitions).backfill("balances", 2)
				_, err := w.try(stricter, deploy.Options{})
				require.ErrorContains(t, err, "would lack 1 records that have failed in it")
				require.ErrorContains(t, err, "set drop-state to failed")
				w.hasRows("out", "ann=10", "bob=500")
				w.dropState = []string{"failed"}
				w.deploy(stricter)
				w.hasRows("out", "ann=23")
			})
		})
	}
}

// editLetter does what streamrun dlq edit does to the only open dead letter.
func (w *world) editLetter(value []byte) {
	actor, err := dlq.Begin(w.t.Context(), kafkatest.NewClient(w.t, w.addrs), "failed", dlq.Replaced)
	require.NoError(w.t, err)
	defer actor.End()
	l := w.openLetters()[0]
	require.NoError(w.t, actor.Close(w.t.Context(), l, l.Edit("failed", l.Key, value, time.Now())))
	require.NoError(w.t, actor.Commit(w.t.Context()))
}

// The payment 13 fails downstream of a repartition topic, and a backfill computes it from the source again.
func TestBackfillLosesNoRepairInARepartitionTopic(t *testing.T) {
	var repairing release = func(top *stream.Topology) {
		top.Stream(topic("in"), stream.OnError(stream.DeadLetter("failed"))).Repartition("again").
			Map(func(n int64) int64 { return min(n, 12) }).GroupByKey().Reduce("balances", add).Updates().To(topic("out"))
	}
	strict, twelve := balancesWithout(13, true), binary.BigEndian.AppendUint64(nil, 12)
	refuse := func(w *world, row string) {
		w.redriveAll()
		w.hasRows("out", row)
		_, err := w.try(strict.backfill("balances", 1), deploy.Options{})
		require.ErrorContains(w.t, err, "its dead letter was redriven to a repartition topic")
		require.ErrorContains(w.t, err, "fix the cause, raise the revision")
		require.ErrorContains(w.t, err, "set drop-state to failed")
		w.hasRows("out", row)
	}
	for name, test := range map[string]struct {
		steps func(w *world)
		want  string
	}{
		"edited, then repaired in the code": {func(w *world) {
			w.editLetter(twelve)
			refuse(w, "ann=22")
			w.deploy(repairing.backfill("balances", 2))
		}, "ann=22"},
		"accepted by another release, then given up": {func(w *world) {
			w.start(balancesWithout(0, true))
			refuse(w, "ann=23")
			w.dropState = []string{"failed"}
			w.deploy(strict.backfill("balances", 1))
		}, "ann=10"},
		"edited, and still open": {func(w *world) {
			w.editLetter(twelve)
			w.deploy(strict.backfill("balances", 1))
			require.Len(w.t, w.openLetters(), 1)
		}, "ann=10"},
		"redriven, and failed again": {func(w *world) {
			w.editLetter([]byte("not a number"))
			w.redriveAll()
			w.deploy(strict.backfill("balances", 1))
			require.Len(w.t, w.openLetters(), 1)
		}, "ann=10"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(strict)
				w.send("in", 0, "ann=10", "ann=13")
				w.hasRows("out", "ann=10")
				test.steps(w)
				w.hasRows("out", test.want)
			})
		})
	}
}
