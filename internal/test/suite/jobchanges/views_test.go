package jobchanges

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var stock = stream.NewTopic("stock", serde.String, serde.Int64)

type units struct{ Units int64 }

func groupedStock(top *stream.Topology, group string) stream.GroupedTable[string, int64] {
	return top.Table(stock).GroupBy(group, func(int64) string { return "all" })
}

func reducedStock(group string) *stream.Topology {
	top := stream.New("app")
	groupedStock(top, group).Reduce("total", func(a, b int64) int64 { return a + b }, func(a, b int64) int64 { return a - b }).Queried()
	return top
}

// Reduce cannot have another type than its input, so the migration of its result must also change the operation.
func TestTableAggregateChangesItsOperationWithAMigration(t *testing.T) {
	d := streamtest.New(t, reducedStock("all"))
	d.Send(stock, "tea", 100, time.Unix(0, 0))
	d.Send(stock, "rum", 5, time.Unix(0, 0))

	top := stream.New("app")
	top.Migrate("total", func(n int64) (units, error) { return units{n}, nil })
	groupedStock(top, "all").Aggregate("total", func() units { return units{} },
		func(u units, n int64) units { return units{u.Units + n} }, func(u units, n int64) units { return units{u.Units - n} }).Queried()
	d.Restore(top)
	d.Send(stock, "tea", 30, time.Unix(1, 0))
	require.Equal(t, map[string]units{"all": {35}}, maps.Collect(d.Store[string, units]("total")))
}

func TestRefusalOfARenamedGroupByNamesTheRemedy(t *testing.T) {
	d := streamtest.New(t, reducedStock("all"))
	d.Send(stock, "tea", 100, time.Unix(0, 0))
	require.ErrorContains(t, d.Fails(func() { d.Restore(reducedStock("everything")) }), "declare top.Renamed")
	d.Crash()

	top := reducedStock("everything")
	top.Renamed("all", "everything")
	d.Restore(top)
	d.Send(stock, "tea", 30, time.Unix(1, 0))
	require.Equal(t, map[string]int64{"all": 30}, maps.Collect(d.Store[string, int64]("total")))
}
