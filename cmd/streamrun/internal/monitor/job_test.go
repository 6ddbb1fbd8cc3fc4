package monitor_test

import (
	"flag"
	"os"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// TestMain lets the test binary serve as the JOB argument, which saves building one.
func TestMain(m *testing.M) {
	if os.Getenv(describe.Request) == "" && os.Getenv(command.Variable) == "" {
		os.Exit(m.Run())
	}
	app, release := flag.String("app", "", ""), flag.String("release", "", "")
	stream.Main(func() *stream.Topology { return releases[*release](*app) })
}

// A Payment is keyed by its ID, so the source is evenly loaded.
type Payment struct {
	Merchant string
	Cents    int64
}

func (p Payment) merchant() string { return p.Merchant }
func (p Payment) cents() int64     { return p.Cents }

func add(a, b int64) int64 { return a + b }

func paymentsOf(app string) stream.Topic[string, Payment] {
	return stream.NewTopic(app+"-payments", serde.String, serde.JSON[Payment]())
}

func outputOf(app string) stream.Topic[string, int64] {
	return stream.NewTopic(app+"-out", serde.String, serde.JSON[int64]())
}

var releases = map[string]func(app string) *stream.Topology{
	"hourly":         func(app string) *stream.Topology { return hourly(app, watermark.Bounded(0)) },
	"hourly-idle":    func(app string) *stream.Topology { return hourly(app, watermark.Bounded(0).Idle(time.Second)) },
	"hourly-bounded": func(app string) *stream.Topology { return hourly(app, watermark.Bounded(time.Second)) },
	"totals":         totals,
	"combined":       combinedTotals,
	"two-stores":     totalsAndCounts,
	"many-stores":    manyStores,
}

// hourly sums payments per merchant and hour. Its lookup table stays empty.
func hourly(app string, strategy watermark.Strategy) *stream.Topology {
	top := stream.New(app)
	refunds := top.Table(stream.NewTopic(app+"-refunds", serde.String, serde.String))
	top.Stream(paymentsOf(app), stream.Watermarks(strategy), stream.OnError(stream.DeadLetter(app+"-dead"))).
		LeftJoinTable(refunds, func(p Payment, _ *string) Payment { return p }).
		SelectKey(Payment.merchant).Map(Payment.cents).Repartition("by-merchant").GroupByKey().
		Windowed(window.Tumbling(time.Hour)).Reduce("hourly", add).Final().
		MapRecord(func(r stream.Record[string, int64]) int64 { return r.Value }).To(outputOf(app))
	return top
}

func totals(app string) *stream.Topology {
	top := stream.New(app)
	payments := top.Stream(paymentsOf(app))
	amounts := payments.SelectKey(Payment.merchant).Map(Payment.cents)
	amounts.Repartition("by-merchant").GroupByKey().Aggregate("totals", zero, add).Updates().To(outputOf(app))
	return top
}

func zero() int64 { return 0 }

func combinedTotals(app string) *stream.Topology {
	top := stream.New(app)
	amounts := top.Stream(paymentsOf(app)).SelectKey(Payment.merchant).Map(Payment.cents)
	amounts.Repartition("by-merchant").GroupByKey().AggregateCombined("totals", zero, add, add).Updates().To(outputOf(app))
	return top
}

func totalsAndCounts(app string) *stream.Topology {
	top := totals(app)
	top.Stream(paymentsOf(app)).GroupByKey().Count("payment-counts").Queried()
	return top
}

// manyStores has a table, a window, a processor, and a sliding window, which cannot be queried.
func manyStores(app string) *stream.Topology {
	top := stream.New(app)
	payments := top.Stream(paymentsOf(app), stream.Watermarks(watermark.Bounded(0)))
	amounts := payments.SelectKey(Payment.merchant).Map(Payment.cents).Repartition("by-merchant")
	grouped := amounts.GroupByKey()
	grouped.Reduce("totals", add).Queried()
	grouped.Windowed(window.Tumbling(time.Hour)).Reduce("hourly", add).Queried()
	grouped.Sliding(window.Sliding(time.Hour)).Reduce("sliding", add).Final().
		MapRecord(func(r stream.Record[string, int64]) int64 { return r.Value }).To(outputOf(app))
	amounts.Process("last-payments", newLastPayment).To(outputOf(app))
	return top
}

type lastPayment struct{ cents *state.Value[int64] }

func newLastPayment(op *stream.Operator) *lastPayment { return &lastPayment{op.Value[int64]("cents")} }

func (p *lastPayment) Process(_ *stream.Context[int64], r stream.Record[string, int64]) error {
	p.cents.Set(r.Value)
	return nil
}
