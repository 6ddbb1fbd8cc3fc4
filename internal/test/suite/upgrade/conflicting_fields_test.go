package upgrade

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/shape"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

type (
	Customer struct{ ID, Name string }
	Audit    struct{ ID, By string }
	sale     struct {
		Customer
		Cents int64
	}
	audited struct { // JSON hides both fields called ID
		Customer
		Audit
		Cents int64
	}
	Stamp   struct{ ID string }
	stamped struct { // differs from sale only in that its ID is hidden
		Customer
		Stamp
		Cents int64
	}
)

// auditedIn5542c78c is the shape that release 5542c78c records for audited.
const auditedIn5542c78c = `{"encoding":"json","kind":"object","fields":[{"name":"ID","kind":"text"},{"name":"Name","kind":"text"},` +
	`{"name":"By","kind":"text"},{"name":"Cents","kind":"integer"}]}`

// jsonTotals sums the orders in a store whose keys and values are JSON of type T.
func jsonTotals[T any](cents func(*T) *int64) *stream.Topology {
	top := stream.New("shop")
	top.Use(serde.JSON[T]())
	zero := func() (v T) { return v }
	top.Stream(orders).GroupBy("by-customer", func(int64) T { return zero() }).
		Aggregate("totals", zero, func(v T, n int64) T { *cents(&v) += n; return v }).Updates().
		Map(func(v T) string { return fmt.Sprint(*cents(&v)) }).
		SelectKey(func(string) string { return "total" }).To(sums)
	return top
}

func auditedTotals() *stream.Topology { return jsonTotals(func(a *audited) *int64 { return &a.Cents }) }

func startTotals(t *testing.T, top *stream.Topology) (addrs []string) {
	addrs = kafkatest.Fake(t).ListenAddrs()
	for _, topic := range []string{orders.Name, sums.Name} {
		kafkatest.CreateTopic(t, addrs, topic, 1, nil)
	}
	produce(t, addrs, []*kgo.Record{amount("orders", 5, 1)})
	_, err := run(t, addrs, top, t.TempDir())
	require.NoError(t, err)
	return addrs
}

func TestNewlyHiddenFieldIsRefused(t *testing.T) {
	t.Parallel()
	addrs := startTotals(t, jsonTotals(func(s *sale) *int64 { return &s.Cents }))
	_, err := run(t, addrs, auditedTotals(), t.TempDir())
	require.ErrorContains(t, err, "store totals: field ID was removed or renamed")
	_, err = run(t, addrs, jsonTotals(func(s *stamped) *int64 { return &s.Cents }), t.TempDir())
	require.ErrorContains(t, err, "store totals: field ID was removed or renamed")
}

func TestAlreadyHiddenFieldSurvivesUpgrade(t *testing.T) {
	t.Parallel()
	addrs := startTotals(t, auditedTotals())
	log := inventory.Log{Topic: inventory.TopicOf("shop"), Options: []kgo.Opt{kgo.SeedBrokers(addrs...)}}
	_, wrote, err := log.Update(t.Context(), func(inv *inventory.Inventory) (*inventory.Inventory, error) {
		var old shape.Shape
		require.NoError(t, json.Unmarshal([]byte(auditedIn5542c78c), &old))
		next := *inv
		next.Topics = map[string]inventory.Topic{}
		for name, topic := range inv.Topics {
			if topic.KeyShapes = map[string]shape.Shape{"": old}; topic.Role == inventory.Changelog {
				topic.Shapes = topic.KeyShapes
			}
			topic.ExactShapes = false
			next.Topics[name] = topic
		}
		return &next, nil
	})
	require.NoError(t, err)
	require.True(t, wrote)

	for i, want := range []string{"12", "19"} { // the upgrade, and a restart
		produce(t, addrs, []*kgo.Record{amount("orders", 7, 2+i)})
		_, err := run(t, addrs, auditedTotals(), t.TempDir())
		require.NoError(t, err)
		require.Equal(t, want, last(t, addrs)["total"])
	}
}

// Under another ID, a migration that has already run could be pending again.
func TestMigrationFromHiddenFieldIsNotDueAtARestart(t *testing.T) {
	t.Parallel()
	top := jsonTotals(func(s *sale) *int64 { return &s.Cents })
	top.Use(serde.JSON[audited]())
	top.Migrate("totals", func(a audited) (sale, error) { return sale{a.Customer, a.Cents}, nil })
	_, err := run(t, startTotals(t, top), top, t.TempDir())
	require.NoError(t, err)
}
