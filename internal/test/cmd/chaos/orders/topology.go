// Package orders is a chaos job with a left join, whose rows reach its files, and two aggregates that combine before their repartitions.
package orders

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const (
	partitions = 3
	shops      = 20

	// In milliseconds of event time, each of which has about one order.
	paidWithin    = 60_000
	maxDelay      = 3000 // of an order; the join's grace covers it, but the windows have none
	windowAdvance = 1000
	windowSize    = 2 * windowAdvance
)

// The key of an input record is the order, and its value an amount.
var (
	placed   = stream.NewTopic("orders-placed", serde.String, serde.Int64)
	payments = stream.NewTopic("orders-payments", serde.String, serde.Int64)
	balances = stream.NewTopic("orders-balances", serde.String, serde.Int64) // by order: what is unpaid
	revenue  = stream.NewTopic("orders-revenue", serde.String, serde.Int64)  // by shop and window
	counts   = stream.NewTopic("orders-counts", serde.String, serde.Int64)   // by shop

	windows = window.Hopping(windowSize*time.Millisecond, windowAdvance*time.Millisecond)
)

// Job is the job.
var Job = job.Job{
	Name: "orders", Topology: topology, Tasks: 3 * partitions, Bounded: true,
	Inputs: []job.Topic{{Name: placed.Name, Partitions: partitions}, {Name: payments.Name, Partitions: partitions}},
	Outputs: []job.Topic{
		{Name: balances.Name, Partitions: partitions}, {Name: revenue.Name, Partitions: partitions}, {Name: counts.Name, Partitions: partitions},
	},
	Closes: map[string]func(int64) int64{
		"sums": windowdef.Fixed(windows).ClosesAt, "paid": func(ms int64) int64 { return ms + paidWithin + maxDelay + 1 },
	},
	Records: 1_200_000, LiveRows: shops,
	Source: newSource, Oracle: newOracle,
}

func shopOf(cents int64) string { return fmt.Sprint("shop", cents%shops) }

func windowKey(shop string, start int64) string { return fmt.Sprint(shop, "@", start) }

func unpaid(due int64, paid *int64) int64 {
	if paid == nil {
		return due
	}
	return due - *paid
}

func topology() *stream.Topology {
	top, inOrder := stream.New("orders"), stream.Watermarks(watermark.Bounded(0))
	orders, within := top.Stream(placed, inOrder), join.Within(paidWithin*time.Millisecond).Grace(maxDelay*time.Millisecond)
	orders.LeftJoin("paid", top.Stream(payments, inOrder), within, unpaid).To(balances)
	orders.GroupBy("to-count", shopOf).Count("totals").Updates().To(counts)
	orders.GroupBy("to-sum", shopOf).Windowed(windows).Summarize("sums", aggregate.Sum(stream.Identity[int64])).Final().
		SelectKeyRecord(func(r stream.Record[string, int64]) string { return windowKey(r.Key, r.Window.StartMs()) }).To(revenue)
	return top
}
