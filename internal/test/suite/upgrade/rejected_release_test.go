package upgrade

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// aliased is order with its field under a new encoded name.
type aliased struct {
	Total int64 `msgpack:"Total,alias:Amount"`
}

func totalsAs[T any](amount func(*T) *int64) func(*stream.Topology) {
	return func(top *stream.Topology) {
		top.Stream(orders).GroupByKey().
			Aggregate("totals", func() (v T) { return v }, func(v T, n int64) T { *amount(&v) += n; return v }).
			Updates().Map(func(v T) string { return fmt.Sprint(*amount(&v)) }).To(sums)
	}
}

var (
	plainTotals   = totalsAs(func(o *order) *int64 { return &o.Amount })
	aliasedTotals = totalsAs(func(a *aliased) *int64 { return &a.Total })
)

func totalsAndCounts(top *stream.Topology) {
	plainTotals(top)
	top.Stream(orders).GroupBy("all", func(int64) string { return "count" }).Count("counts").
		Updates().Map(func(n int64) string { return fmt.Sprint(n) }).To(sums)
}

// start runs a release until it is stopped. The instance then keeps its membership, unless it is the only one.
func (b bank) start(define func(*stream.Topology), instance string) *apptest.Run {
	top, log := stream.New("shop"), &apptest.Log{}
	define(top)
	log.ShowOnFailure(b.t)
	app, err := top.Build(stream.Config{Brokers: b.addrs, StateDir: b.t.TempDir(), Workers: 1, Instance: instance, Logger: log.Logger()})
	require.NoError(b.t, err)
	return apptest.Start(b.t, app.Run)
}

// await waits for a total, and for the inventory to list the inputs, which a running instance records in the background.
func (b bank) await(total string, inputs int) {
	b.t.Helper()
	kafkatest.Eventually(b.t, time.Minute, func() error {
		if got := last(b.t, b.addrs)["total"]; got != total {
			return fmt.Errorf("the total is %q, not %s", got, total)
		}
		if got := inventoryOf(b.t, b.addrs, "shop").Inputs; len(got) != inputs {
			return fmt.Errorf("the recorded inputs are %v", got)
		}
		return nil
	})
}

func (b bank) awaitMembers(n int) {
	b.t.Helper()
	admin := kadm.NewClient(kafkatest.NewClient(b.t, b.addrs))
	kafkatest.Eventually(b.t, time.Minute, func() error {
		groups, err := admin.DescribeGroups(b.t.Context(), "shop")
		if g := groups["shop"]; err == nil && (len(g.Members) != n || g.State != "Stable") {
			err = fmt.Errorf("the group is %s, and has %d members", g.State, len(g.Members))
		}
		return err
	})
}

func TestReleaseThatTheGroupRejectsLeavesTheInventory(t *testing.T) {
	for name, test := range map[string]struct {
		next    func(*stream.Topology)
		inputs  int
		created []string
		aliases string
	}{
		"added store": {totalsAndCounts, 2, []string{"shop-all-repartition", "shop-counts-changelog"}, "none"},
		"field alias": {aliasedTotals, 1, nil, "totals:Total=Amount"}, // the deployed release would read the rewritten row as 0
	} {
		t.Run(name, func(t *testing.T) {
			b := newBank(t)
			deployed := b.start(plainTotals, "a")
			b.set(orders, "total", 100)
			b.await("100", 1)
			before := inventoryOf(t, b.addrs, "shop")

			rejected := b.start(test.next, "b")
			defer time.AfterFunc(time.Minute, rejected.Cancel).Stop()
			require.ErrorAs(t, rejected.Wait(), new(*assignor.TopologyError))
			after := inventoryOf(t, b.addrs, "shop")
			before.Read, before.By, before.Reserved = after.Read, after.By, test.created
			require.Equal(t, before, after)
			client := kafkatest.NewClient(t, b.addrs)
			own, err := inventory.Find(t.Context(), kadm.NewClient(client), client.Opts(), "shop", nil)
			require.NoError(t, err)
			require.Subset(t, own.Topics, test.created, "a reset would leave topics behind")

			deployed.Stop()
			deployed = b.start(plainTotals, "a")
			b.set(orders, "total", 10)
			b.await("110", 1)

			second := b.start(plainTotals, "b")
			b.awaitMembers(2)
			deployed.Stop() // it stays a member, so the next release is recorded only when the group has accepted it
			second.Stop()
			b.start(test.next, "a")
			b.set(orders, "total", 1)
			b.await("111", test.inputs)
			after = inventoryOf(t, b.addrs, "shop")
			require.Subset(t, after.Names(), test.created)
			require.Equal(t, test.aliases, after.Aliases)
			require.Empty(t, after.Reserved)
		})
	}
}

// The topics of a rejected release must not pass for a view that has been running.
func TestRejectedSumIsStillNew(t *testing.T) {
	b := newBank(t)
	echoed := func(top *stream.Topology) {
		top.Table(orders).Updates().Map(func(n int64) string { return fmt.Sprint(n) }).To(sums)
	}
	deployed := b.start(echoed, "a")
	kafkatest.Eventually(t, time.Minute, func() error {
		if len(kafkatest.CommittedOffsets(t, b.addrs, "shop")) == 0 {
			return fmt.Errorf("topic %s has no committed offset", orders.Name)
		}
		return nil
	})
	b.await("", 1)
	require.ErrorAs(t, b.start(summed, "b").Wait(), new(*assignor.TopologyError))
	b.set(orders, "total", 100)
	b.await("100", 1)
	deployed.Stop()
	b.refuses(summed, "store total starts empty")
}

// Savepoints take the topics of a pattern from the inventory.
func TestRefusedReleaseLeavesTheTopicsOfAPattern(t *testing.T) {
	b := newBank(t)
	counted := func(pattern, store string) func(*stream.Topology) {
		return func(top *stream.Topology) {
			top.StreamPattern(stream.NewTopicPattern(pattern, serde.String, serde.Int64)).GroupByKey().Count(store).Queried()
		}
	}
	b.set(orders, "ann", 1)
	b.run(counted("orders|more", "counts"))
	b.refuses(counted("more", "renamed"), "store counts is not in the topology")
}

// A release without internal topics has no inventory.
func TestFirstStoreOfAJobNeedsAStop(t *testing.T) {
	b := newBank(t)
	b.start(func(top *stream.Topology) {
		top.Stream(orders).Map(func(n int64) string { return fmt.Sprint(n) }).To(sums)
	}, "a")
	b.set(orders, "total", 100)
	kafkatest.Eventually(t, time.Minute, func() error {
		if last(t, b.addrs)["total"] == "" {
			return fmt.Errorf("topic %s is not processed yet", orders.Name)
		}
		return nil
	})

	top := stream.New("shop")
	plainTotals(top)
	plan, err := hooks.PlanOf(top, "shop")
	require.NoError(t, err)
	job := &command.Job{Plan: plan, Client: []kgo.Opt{kgo.SeedBrokers(b.addrs...)}, Out: t.Output(), Log: slog.New(slog.DiscardHandler)}
	for range 2 { // the second attempt finds the topics of the first
		require.Equal(t, command.Exit(releasecheck.StopFirst.ExitCode()), changeplan.Run(t.Context(), job, changeplan.Options{}))
		require.ErrorAs(t, b.start(plainTotals, "b").Wait(), new(*assignor.TopologyError))
		require.Empty(t, inventoryOf(t, b.addrs, "shop").Topics, "the deployed release could not take a savepoint")
	}
}
