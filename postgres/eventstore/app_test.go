package eventstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// background runs f until the test ends.
func background(t *testing.T, f func(context.Context) error) {
	ended := make(chan error, 1)
	go func() { ended <- f(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })
}

func runApp(t *testing.T, top *stream.Topology, addrs []string, registry prometheus.Registerer) {
	app, err := top.Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Instance: "only", Workers: 1, Metrics: registry})
	require.NoError(t, err)
	background(t, app.Run)
}

//weir:race
func TestBadRecordsFollowTheErrorPolicyAndStopNoOtherAggregate(t *testing.T) {
	addrs := kafkatest.Fake(t, kfake.SeedTopics(1, "accounts", "dead")).ListenAddrs()
	b, registry := newBank(t, balancesTable("balances"), outbox.Schema), prometheus.NewRegistry()
	background(t, func(ctx context.Context) error {
		return outbox.Relay(ctx, stream.Config{Brokers: addrs}, outbox.Table(b.pool))
	})
	projected := make(chan event.Meta, 1)
	p := failing(statement("SELECT 1 / 0"))
	top := stream.New("bank")
	top.Use(changes)
	top.Stream(b.Topic(), stream.OnError(stream.DeadLetter("dead"))).OnError(stream.DeadLetter("dead")).Into("balances", b.Project(
		eventstore.Projection[change]{Name: p.Name, Apply: func(ctx context.Context, tx pgx.Tx, m event.Meta, c change) error {
			select {
			case projected <- m:
			default:
			}
			return p.Apply(ctx, tx, m, c)
		}}))
	runApp(t, top, addrs, registry)

	carol := eventstore.ID{Tenant: "acme", Key: "carol"}
	_, version, err := b.Execute(b.ctx, nil, carol, event.Meta{ID: "open", Correlation: "c1"}, deposit(5))
	require.NoError(t, err)
	require.NoError(t, b.Await(b.ctx, p.Name, carol, version))
	require.Equal(t, "carol=5/1", b.summary("balances"))
	first := kafkatest.ReadAll(t, addrs, "accounts", kgo.ReadCommitted())[0][0]
	m, err := event.Read(first.Headers)
	require.NoError(t, err)
	require.Equal(t, "acme/carol", string(first.Key))
	require.Equal(t, <-projected, m)
	require.Equal(t, event.Meta{
		ID: m.ID, Type: "deposited", Tenant: "acme", Aggregate: "account", AggregateID: "carol", Correlation: "c1", Causation: "open",
		Version: 1, Schema: 1, Time: m.Time,
	}, m)
	require.WithinDuration(t, time.Now(), m.Time, time.Hour)

	raw := func(value []byte, headers stream.Headers) *kgo.Record {
		return &kgo.Record{Topic: "accounts", Key: first.Key, Value: value, Headers: headers}
	}
	kafkatest.Produce(t, addrs, raw(first.Value, first.Headers), // a duplicate, which is no error
		raw([]byte("{"), first.Headers), raw([]byte(`{"type":"frozen"}`), first.Headers), raw(first.Value, nil), raw(nil, nil),
		raw(first.Value, stream.Headers(first.Headers).With("aggregate-version", []byte("99"))))
	b.deposits(alice, 1, 13, 2) // the last two are rejected
	b.deposits(bob, 7)
	b.deposits(carol, 1)
	require.NoError(t, b.Await(b.ctx, p.Name, carol, 2))
	require.Equal(t, "alice=1/1 bob=7/1 carol=6/2", b.summary("balances"))
	require.Eventually(t, func() bool {
		return total(t, registry, "weir_dead_letters_total") >= 7 && b.counts(p.Name)["duplicate"] >= 1
	}, limit, 20*time.Millisecond)
	require.GreaterOrEqual(t, len(kafkatest.ReadAll(t, addrs, "dead", kgo.ReadCommitted())[0]), 7) // a sink may repeat dead letters
}

func TestMissingRowHoldsBackOneAggregateAfterItsRetries(t *testing.T) {
	addrs := kafkatest.Fake(t, kfake.SeedTopics(1, "accounts", "dead")).ListenAddrs()
	b, top := newBank(t, balancesTable("balances"), outbox.Schema), stream.New("bank")
	p := failing(func(ctx context.Context, tx pgx.Tx) error { return tx.QueryRow(ctx, "SELECT WHERE false").Scan() })
	top.Use(changes)
	top.Stream(b.Topic()).OnError(stream.DeadLetter("dead").Retry(2, time.Millisecond)).Into("balances", b.Project(p))
	carol := eventstore.ID{Tenant: "acme", Key: "carol"}
	b.deposits(alice, 1, 13)
	b.deposits(carol, 5)
	background(t, func(ctx context.Context) error {
		return outbox.Relay(ctx, stream.Config{Brokers: addrs}, outbox.Table(b.pool))
	})
	runApp(t, top, addrs, nil)
	require.NoError(t, b.Await(b.ctx, p.Name, carol, 1))
	require.Equal(t, "alice=1/1 carol=5/1", b.summary("balances"))
	require.Equal(t, "alice", string(kafkatest.ReadAll(t, addrs, "dead", kgo.ReadCommitted())[0][0].Key))
}

func TestOrderedProjectionThatHasStoppedContinuesAfterItsCorrection(t *testing.T) {
	addrs := kafkatest.Fake(t, kfake.SeedTopics(1, "accounts")).ListenAddrs()
	b, p := newBank(t, journalTable("journal")), ordered(journal("journal"))
	b.deposits(alice, 1, 13)
	b.deposits(bob, 1)
	for _, r := range b.outboxRecords() {
		value, err := changes.Append(nil, noted{}) // the projection reads its events from the store
		require.NoError(t, err)
		kafkatest.Produce(t, addrs, &kgo.Record{Topic: "accounts", Key: []byte(r.Key), Value: value, Headers: r.Headers})
	}
	run := func() error {
		top := stream.New("bank")
		top.Use(changes)
		top.Stream(b.Topic()).Into("journal", b.Project(p))
		app, err := top.Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Instance: "only", Workers: 1})
		require.NoError(t, err)
		return app.RunUntilEnd(b.ctx)
	}
	require.ErrorContains(t, run(), `aggregate "alice", version 2`)
	require.Equal(t, "alice1", b.journal("journal"))

	p.Apply = func(ctx context.Context, tx pgx.Tx, m event.Meta, _ change) error {
		return journal("journal").Apply(ctx, tx, m, noted{})
	}
	require.NoError(t, run())
	require.Equal(t, "alice1 alice2 bob1", b.journal("journal"))
}

func total(t *testing.T, registry *prometheus.Registry, counter string) (sum float64) {
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		for _, m := range family.Metric {
			if family.GetName() == counter {
				sum += m.Counter.GetValue()
			}
		}
	}
	return sum
}

func TestCommandsRunInTheTransactionOfABatchSink(t *testing.T) {
	addrs := kafkatest.Fake(t, kfake.SeedTopics(1, "payments")).ListenAddrs()
	b, top := newBank(t), stream.New("bank")
	top.Stream(stream.NewTopic("payments", serde.String, serde.String)).OnError(stream.Skip()).Into("deposits",
		postgres.Batch(newDB(b.pool), func(ctx context.Context, tx pgx.Tx, records []stream.Record[string, string]) error {
			for _, r := range records {
				if _, _, err := b.Execute(ctx, tx, eventstore.ParseID(r.Key), command(r.Value), deposit(1)); err != nil {
					return err
				}
			}
			return nil
		}))
	for _, r := range [][2]string{{"alice", "1"}, {"alice", "1"}, {"\x00", "2"}, {"alice", "3"}} {
		kafkatest.Produce(t, addrs, &kgo.Record{Topic: "payments", Key: []byte(r[0]), Value: []byte(r[1])})
	}
	app, err := top.Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Instance: "only", Workers: 1})
	require.NoError(t, err)
	require.NoError(t, app.RunUntilEnd(b.ctx))
	require.Equal(t, "{1,3}", b.text("SELECT array_agg(causation ORDER BY version) FROM weir_events"))
}
