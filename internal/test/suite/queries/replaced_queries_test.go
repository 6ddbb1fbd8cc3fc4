package queries

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

type (
	cents  struct{ Cents int64 }
	millis struct{ Millis int64 }
)

func ordersOf(top *stream.Topology) stream.Stream[string, string] {
	return top.Stream(stream.NewTopic("orders", serde.String, serde.String))
}

// constant adds a store that has the same value for every customer.
func constant[V any](orders stream.Stream[string, string], name string, v V) stream.Table[string, V] {
	return orders.GroupByKey().Aggregate(name, func() V { return v }, func(V, string) V { return v }).Queried()
}

// serving runs a topology with a query port, and waits until it is ready.
func serving(t *testing.T, brokers []string, instance string, top *stream.Topology, deploy string) *host {
	h := newHost(t, brokers, instance)
	h.cfg.Queries, h.cfg.Deploy = kafkatest.ReservedAddress(t), deploy
	var err error
	h.app, err = top.Build(h.cfg)
	require.NoError(t, err)
	apptest.Start(t, h.app.Run)
	kafkatest.Eventually(t, time.Minute, h.app.Ready)
	return h
}

func (h *host) awaitValue(table stream.Table[string, cents], want cents) {
	h.t.Helper()
	kafkatest.Eventually(h.t, time.Minute, func() error {
		got, _, err := h.app.Store(table).Get(h.t.Context(), "ann")
		if err == nil && got != want {
			return fmt.Errorf("the value is %v", got)
		}
		return err
	})
}

func TestReplacedInstanceAnswersCorrectlyOrNotAtAll(t *testing.T) {
	brokers, first, next := newCluster(t), stream.New("shop"), stream.New("shop")
	orders := ordersOf(first)
	kept, migrated := constant(orders, "kept", cents{1}), constant(orders, "migrated", cents{2})
	old := serving(t, brokers, "a", first, "")
	old.send(1)
	old.awaitValue(migrated, cents{2})

	orders = ordersOf(next)
	constant(orders, "kept", cents{1})
	constant(orders, "migrated", millis{20})
	next.Migrate("migrated", func(c cents) (millis, error) { return millis{10 * c.Cents}, nil })
	serving(t, brokers, "b", next, t.TempDir())

	for name, h := range map[string]*host{"replaced": old, "restarted": serving(t, brokers, "c", first, "")} {
		h.awaitValue(kept, cents{1})
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond) // the query waits for its deadline
		got, _, err := h.app.Store(migrated).Get(ctx, "ann")
		cancel()
		require.ErrorIs(t, err, stream.ErrStoreUnavailable, "the %s instance has read %v", name, got)
		require.ErrorContains(t, err, "has changed the store's type")
	}
}

func TestReleaseWithUnusableQueryPortStopsNothing(t *testing.T) {
	brokers, first, next := newCluster(t), stream.New("shop"), stream.New("shop")
	constant(ordersOf(first), "kept", cents{1})
	old := serving(t, brokers, "a", first, "")
	constant(ordersOf(next), "kept", cents{1})
	next.Table(stream.NewTopic("counts", serde.String, serde.Int64))

	log := inventory.Log{Topic: inventory.TopicOf("shop"), Options: []kgo.Opt{kgo.SeedBrokers(brokers...)}}
	for problem, security := range map[string]stream.QuerySecurity{
		"cannot listen for queries":    {},
		"cannot secure the query port": {TokenFile: filepath.Join(t.TempDir(), "missing")},
	} {
		cfg := newHost(t, brokers, "b").cfg
		cfg.Deploy, cfg.Queries, cfg.QueriesSecurity = t.TempDir(), old.cfg.Queries, security
		app, err := next.Build(cfg)
		require.NoError(t, err)
		require.ErrorContains(t, app.Run(t.Context()), problem)
		inv, _, _, err := log.Read(t.Context())
		require.NoError(t, err)
		require.Nil(t, inv.Deployed)
	}
}

func TestReplacedInstanceFindsStoreInOtherTasks(t *testing.T) {
	brokers, first, next := newCluster(t), stream.New("shop"), stream.New("shop")
	kafkatest.CreateTopic(t, brokers, "payments", 3, nil)
	payments := stream.NewTopic("payments", serde.String, serde.String)
	constant(ordersOf(first), "dropped", cents{2})
	kept := constant(first.Stream(payments), "kept", cents{1})
	old := serving(t, brokers, "a", first, "")
	kafkatest.Produce(t, brokers, &kgo.Record{Topic: "payments", Key: []byte("ann"), Value: []byte("tea")})
	old.awaitValue(kept, cents{1})

	constant(next.Stream(payments), "kept", cents{1}) // now in the first sub-topology
	next.Dropped("dropped")
	serving(t, brokers, "b", next, t.TempDir())
	old.awaitValue(kept, cents{1})
}
