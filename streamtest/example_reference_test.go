package streamtest_test

// The pages in docs/reference quote these examples.

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func amountTopic(name string) stream.Topic[string, int64] {
	return stream.NewTopic(name, serde.String, serde.Int64)
}

// sensorWatchdog emits a sensor's last reading after a minute without readings.
type sensorWatchdog struct {
	last    *state.Value[int64]
	timeout *stream.Timer
}

func newSensorWatchdog(op *stream.Operator) *sensorWatchdog {
	w := &sensorWatchdog{last: op.Value[int64]("last")}
	w.timeout = op.Timer("timeout", w.onTimeout)
	return w
}

func (w *sensorWatchdog) Process(_ *stream.Context[int64], r stream.Record[string, int64]) error {
	w.last.Set(r.Value)
	w.timeout.Set(r.Time.Add(time.Minute)) // replaces this key's previous deadline
	return nil
}

func (w *sensorWatchdog) onTimeout(ctx *stream.Context[int64], _ string, _ time.Time) error {
	last, _ := w.last.Get()
	ctx.Emit(last)
	w.last.Clear()
	return nil
}

func Example_timer() {
	top, readings, alerts := stream.New("sensors"), amountTopic("readings"), amountTopic("alerts")
	top.Stream(readings, stream.Watermarks(watermark.Bounded(5*time.Second))).Process("watchdog", newSensorWatchdog).To(alerts)

	d := streamtest.New(&testing.T{}, top)
	d.Send(readings, "boiler", 70, time.Unix(0, 0))
	d.Send(readings, "boiler", 72, time.Unix(30, 0))
	d.Advance(time.Unix(120, 0))
	for _, r := range d.Received(alerts) {
		fmt.Println(r.Key, r.Value, "at second", r.Time.Unix())
	}
	// Output: boiler 72 at second 90
}

// A paymentTimeout emits each order that is not paid within eight seconds. A value is the amount that is still due.
type paymentTimeout struct{ timer *stream.Timer }

func newPaymentTimeout(op *stream.Operator) *paymentTimeout {
	op.StrictTimeouts()
	return &paymentTimeout{timer: op.WallTimer("unpaid", onUnpaid)}
}

func (p *paymentTimeout) Process(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
	if r.Value == 0 {
		p.timer.Cancel()
	} else {
		p.timer.Set(ctx.Now().Add(8 * time.Second))
	}
	return nil
}

func onUnpaid(ctx *stream.Context[int64], _ string, _ time.Time) error {
	ctx.Emit(1)
	return nil
}

func Example_strictTimeouts() {
	top, due, unpaid := stream.New("orders"), amountTopic("due"), amountTopic("unpaid")
	top.Stream(due).Process("timeout", newPaymentTimeout).To(unpaid)

	d := streamtest.New(&testing.T{}, top)
	d.Send(due, "ann", 70, time.Unix(0, 0))
	d.Send(due, "bob", 30, time.Unix(0, 0))
	d.Send(due, "ann", 0, time.Unix(5, 0))
	d.Sleep(10 * time.Second)
	fmt.Println(d.Latest(unpaid))
	// Output: map[bob:1]
}

func Example_cogroup() {
	top := stream.New("bank")
	deposits, withdrawals, balances := amountTopic("deposits"), amountTopic("withdrawals"), amountTopic("balances")

	top.Stream(deposits).GroupByKey().Cogroup(func(balance, n int64) int64 { return balance + n }).
		With(top.Stream(withdrawals).GroupByKey(), func(balance, n int64) int64 { return balance - n }).
		Aggregate("balance", func() int64 { return 0 }).
		Updates().To(balances)

	d := streamtest.New(&testing.T{}, top)
	d.Send(deposits, "ann", 100, time.Unix(1, 0))
	d.Send(withdrawals, "ann", 30, time.Unix(2, 0))
	fmt.Println(d.Latest(balances))
	// Output: map[ann:70]
}

func Example_summarize() {
	top, sales, totals := stream.New("shop"), amountTopic("sales"), amountTopic("totals")

	top.Stream(sales).GroupByKey().
		Summarize("revenue", aggregate.Sum(func(cents int64) int64 { return cents })).
		Updates().To(totals)

	d := streamtest.New(&testing.T{}, top)
	d.Send(sales, "pen", 100, time.Unix(1, 0))
	d.Send(sales, "pen", 30, time.Unix(2, 0))
	fmt.Println(d.Latest(totals))
	// Output: map[pen:130]
}

func Example_windowedTableJoin() {
	top, clicks, orders := stream.New("shop"), amountTopic("clicks"), amountTopic("orders")

	hourly := window.Tumbling(time.Hour).Grace(time.Minute)
	rates := stream.NewTopic("rates", serde.TimeWindowed(serde.String, time.Hour), serde.Int64).PlacedBy(stream.InnerKey)
	clicked := stream.ByWindow(top.Stream(clicks).GroupByKey().Windowed(hourly).Count("clicked"))
	ordered := stream.ByWindow(top.Stream(orders).GroupByKey().Windowed(hourly).Count("ordered"))
	ordered.Join(clicked, func(o, c int64) int64 { return 100 * o / c }).Updates().To(rates)

	d := streamtest.New(&testing.T{}, top)
	d.Send(clicks, "pen", 1, time.Unix(1, 0))
	d.Send(clicks, "pen", 1, time.Unix(2, 0))
	d.Send(orders, "pen", 1, time.Unix(3, 0))
	fmt.Println(d.Values(rates))
	// Output: [50]
}

func Example_stateless() {
	top := stream.New("words")
	lines, words := stream.NewTopic("lines", serde.String, serde.String), stream.NewTopic("words", serde.String, serde.String)

	top.Stream(lines).
		FlatMap(strings.FieldsSeq).
		Map(strings.ToLower).
		Filter(func(word string) bool { return word != "the" }).
		To(words)

	d := streamtest.New(&testing.T{}, top)
	d.Send(lines, "", "The Lazy dog", time.Unix(1, 0))
	fmt.Println(d.Values(words))
	// Output: [lazy dog]
}

func Example_sessions() {
	top, clicks := stream.New("site"), amountTopic("clicks")
	visits := stream.NewTopic("visits", serde.Windowed(serde.String), serde.Int64)

	top.Stream(clicks).GroupByKey().
		Sessions(window.Gap(30 * time.Minute).Grace(time.Minute)).
		Count("visits").
		Final().
		SelectKeyRecord(stream.WindowKey).
		To(visits)

	d := streamtest.New(&testing.T{}, top)
	for _, minute := range []int64{0, 20, 60} {
		d.Send(clicks, "ann", 1, time.Unix(60*minute, 0))
	}
	fmt.Println(d.Values(visits))
	// Output: [2]
}

func Example_streamJoin() {
	top, orders, payments := stream.New("shop"), amountTopic("orders"), amountTopic("payments")
	statuses := stream.NewTopic("statuses", serde.String, serde.String)

	status := func(due int64, paid *int64) string {
		if paid == nil {
			return "unpaid"
		}
		return fmt.Sprint("paid ", *paid, " of ", due)
	}
	nextHour := join.Between(0, time.Hour).Grace(time.Minute) // github.com/weirstream/weir/join
	top.Stream(orders).LeftJoin("paid", top.Stream(payments), nextHour, status).To(statuses)

	d := streamtest.New(&testing.T{}, top)
	d.Send(orders, "order-1", 5, time.Unix(1, 0))
	d.Send(orders, "order-2", 7, time.Unix(1, 0))
	d.Send(payments, "order-1", 3, time.Unix(2, 0))
	d.Advance(time.Unix(7200, 0))
	fmt.Printf("%q\n", d.Values(statuses))
	// Output: ["paid 3 of 5" "unpaid"]
}

func Example_tableJoin() {
	topic := func(name string) stream.Topic[string, string] {
		return stream.NewTopic(name, serde.String, serde.String)
	}
	top, orders, cities, parcels := stream.New("shop"), topic("orders"), topic("cities"), topic("parcels")

	top.Stream(orders).JoinTable(top.Table(cities), func(item, city string) string { return item + " to " + city }).To(parcels)

	d := streamtest.New(&testing.T{}, top)
	d.Send(cities, "ann", "Oslo", time.Unix(1, 0))
	d.Send(orders, "ann", "tea", time.Unix(2, 0))
	fmt.Println(d.Values(parcels))
	// Output: [tea to Oslo]
}

func Example_joinTableTwice() {
	type transfer struct{ From, To string }
	top := stream.New("bank")
	names := stream.NewTopic("names", serde.String, serde.String)
	transfers := stream.NewTopic("transfers", serde.String, serde.JSON[transfer]())
	enriched := stream.NewTopic("enriched", serde.String, serde.JSON[transfer]())
	withSender := func(t transfer, name string) transfer { return transfer{name, t.To} }
	withReceiver := func(t transfer, name string) transfer { return transfer{t.From, name} }

	senders, receivers := top.Table(names), top.Stream(names).Repartition("names-copy").ToTable("receivers")
	top.Stream(transfers).JoinTable(senders, withSender).
		SelectKey(func(t transfer) string { return t.To }).Repartition("by-receiver").
		JoinTable(receivers, withReceiver).To(enriched)

	d := streamtest.New(&testing.T{}, top)
	d.Send(names, "1", "Ann", time.Unix(1, 0))
	d.Send(names, "2", "Bob", time.Unix(2, 0))
	d.Send(transfers, "1", transfer{"1", "2"}, time.Unix(3, 0))
	fmt.Println(d.Values(enriched))
	// Output: [{Ann Bob}]
}

func Example_rekeyedOutput() {
	top := stream.New("shop")
	orders, parcels := stream.NewTopic("orders", serde.String, serde.String), stream.NewTopic("parcels", serde.String, serde.String)
	rekeyed := top.Stream(orders).SelectKey(stream.Identity[string])

	rekeyed.Repartition("to-parcels", stream.PartitionedLike(parcels)).To(parcels)

	d := streamtest.New(&testing.T{}, top)
	d.Send(orders, "ann", "Oslo", time.Unix(1, 0))
	fmt.Println(d.Received(parcels)[0].Key)
	// Output: Oslo
}

func Example_untimedSource() {
	top := stream.New("bank")
	payments, commands, all := amountTopic("payments"), amountTopic("commands"), amountTopic("all")
	events := top.Stream(payments, stream.Watermarks(watermark.Bounded(time.Second)))

	events.Merge(top.Stream(commands, stream.Untimed())).To(all)

	d := streamtest.New(&testing.T{}, top)
	d.Send(payments, "ann", 5, time.Unix(10, 0))
	d.Send(commands, "ann", 0, time.Unix(3600, 0))
	fmt.Println(d.Received(all)[1].Time.Unix())
	// Output: 9
}

func Example_changes() {
	top, balances := stream.New("bank"), amountTopic("balances")
	overdrawn := stream.NewTopic("overdrawn", serde.String, serde.JSON[stream.Change[int64]]())

	stream.Changes(top.Table(balances)).
		Filter(func(c stream.Change[int64]) bool { return c.Old != nil && c.New != nil && *c.Old >= 0 && *c.New < 0 }).
		To(overdrawn)

	d := streamtest.New(&testing.T{}, top)
	for _, cents := range []int64{10, -5, -7} {
		d.Send(balances, "ann", cents, time.Unix(0, 0))
	}
	for _, c := range d.Values(overdrawn) {
		fmt.Println(*c.Old, *c.New)
	}
	// Output: 10 -5
}

func Example_top() {
	type Offer struct {
		ID, Product string
		Cents       int64
	}
	top := stream.New("market")
	offers := stream.NewTopic("offers", serde.String, serde.JSON[Offer]())
	highest := stream.NewTopic("highest", serde.String, serde.JSON[[]Offer]())

	byProduct := top.Table(offers).GroupBy("by-product", func(o Offer) string { return o.Product })
	stream.Top(byProduct, "highest", 3, func(o Offer) int64 { return o.Cents }, func(o Offer) string { return o.ID }).
		Updates().To(highest)

	d := streamtest.New(&testing.T{}, top)
	for _, o := range []Offer{{"a", "lamp", 40}, {"b", "lamp", 10}, {"c", "lamp", 20}, {"d", "lamp", 20}, {"a", "lamp", 5}} {
		d.Send(offers, o.ID, o, time.Unix(0, 0))
	}
	fmt.Println(d.Latest(highest))
	// Output: map[lamp:[{c lamp 20} {d lamp 20} {b lamp 10}]]
}

func Example_sortByTime() {
	text := func(name string) stream.Topic[string, string] {
		return stream.NewTopic(name, serde.String, serde.String)
	}
	top, placed, paid, statuses, unsorted := stream.New("shop"), text("placed"), text("paid"), text("statuses"), text("unsorted")

	sorted, late := top.Stream(placed).Merge(top.Stream(paid)).SortByTime("in-order", time.Minute)
	sorted.ToTable("status").Updates().To(statuses)
	late.To(unsorted)

	d := streamtest.New(&testing.T{}, top)
	d.Send(paid, "order-1", "paid", time.Unix(20, 0))
	d.Send(placed, "order-1", "placed", time.Unix(10, 0))
	d.Advance(time.Unix(90, 0))
	fmt.Println(d.Latest(statuses))
	// Output: map[order-1:paid]
}

// limitCheck emits the name of each limit that an amount exceeds.
type limitCheck struct{ limits *state.Global[string, int64] }

func (p limitCheck) Process(ctx *stream.Context[string], r stream.Record[string, int64]) error {
	for name, limit := range p.limits.All() {
		if r.Value > limit {
			ctx.Emit(name)
		}
	}
	return nil
}

func Example_globalTableInProcessor() {
	payments := stream.NewTopic("payments", serde.String, serde.Int64)
	limitsTopic := stream.NewTopic("limits", serde.String, serde.Int64)
	alerts := stream.NewTopic("alerts", serde.String, serde.String)
	top := stream.New("bank")
	limits := top.GlobalTable(limitsTopic)
	top.Stream(payments).Process("check", func(op *stream.Operator) limitCheck { return limitCheck{op.Global(limits)} }).To(alerts)

	d := streamtest.New(&testing.T{}, top)
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	d.Send(limitsTopic, "review", 100, noon)
	d.Send(payments, "ann", 500, noon)
	d.Send(limitsTopic, "block", 400, noon)
	d.Send(payments, "bob", 500, noon)
	for _, r := range d.Received(alerts) {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// ann review
	// bob block
	// bob review
}
