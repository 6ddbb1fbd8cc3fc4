package monitor_test

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

func (w *world) plan(top *stream.Topology) (string, error) {
	plan, err := hooks.PlanOf(top, "")
	require.NoError(w.t, err)
	var out bytes.Buffer
	job := &command.Job{Plan: plan, Client: []kgo.Opt{kgo.SeedBrokers(w.addrs...)}, Out: &out, Log: slog.New(slog.DiscardHandler)}
	err = changeplan.Run(w.t.Context(), job, changeplan.Options{})
	return out.String(), err
}

func TestPlanAndWhyAgreeOnJobThatCannotStart(t *testing.T) {
	t.Parallel()
	w := newWorld(t, kafkatest.Fake(t).ListenAddrs(), "totals")
	_, err := w.plan(totals(w.app))
	require.NoError(t, err, "the job has never run")
	w.send(w.payment(0, "ann", 1, 0))
	app, err := totals(w.app).Build(stream.Config{Brokers: w.addrs, Workers: 1, StateDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	app.Leave()
	require.NoError(t, app.RunUntilEnd(t.Context()))
	_, err = w.plan(totals(w.app))
	require.NoError(t, err)
	w.awaitWhy("no_owner", "totals")

	pinned := stream.New(w.app)
	pinned.Stream(paymentsOf(w.app)).SelectKey(Payment.merchant).Map(Payment.cents).Repartition("pinned", stream.Partitions(partitions)).
		GroupByKey().Aggregate("totals", zero, add).Updates().To(outputOf(w.app))
	out, err := w.plan(pinned)
	require.Equal(t, command.Exit(4), err, out)
	require.Contains(t, out, "all of its inputs are new")

	_, err = kadm.NewClient(kafkatest.NewClient(t, w.addrs)).DeleteGroup(t.Context(), w.app)
	require.NoError(t, err)
	out, err = w.plan(totals(w.app))
	require.Equal(t, command.Exit(4), err, out)
	require.Contains(t, out, "streamrun savepoint take --no-offsets")
	w.awaitWhy("offsets_lost", "totals")

	log := inventory.Log{Topic: inventory.TopicOf(w.app), Options: []kgo.Opt{kgo.SeedBrokers(w.addrs...)}}
	_, _, err = log.Update(t.Context(), func(inv *inventory.Inventory) (*inventory.Inventory, error) {
		marked := *inv
		marked.Restoring = &inventory.Restore{Savepoint: "first", Location: "/backups/first"}
		return &marked, nil
	})
	require.NoError(t, err)
	require.Contains(t, w.awaitWhy("restore_incomplete", "totals").Findings[0].Text, "/backups/first")
}
