//weir:integration

package scale

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

var (
	orders = stream.NewTopic("orders", serde.String, serde.String) // by customer: product, region and padding
	counts = stream.NewTopic("counts", serde.String, serde.JSON[int64]())
)

const (
	orderBytes        = 130
	products, regions = 997, 19 // primes, so that each partition has orders for all
	salesWindow       = 2 * time.Second
	idleTimeout       = 2 * time.Second
)

// A shop counts orders by customer and by product.
type shop struct {
	// ordered adds a second repartition topic and two more stores, which count the orders of each region in total and per window. Without
	// it, the job uses no event time.
	ordered bool
	// recounts makes this a release whose deployment computes the counts by product again.
	recounts bool
	// database, if set, receives the orders.
	database stream.Database[string, string]
}

func (s shop) String() string {
	if s.ordered {
		return "ordered"
	}
	return "unordered"
}

func field(i int) func(string) string {
	return func(order string) string { return strings.Fields(order)[i] }
}

func (s shop) topology() *stream.Topology {
	top := stream.New("shop")
	var placed stream.Stream[string, string]
	if s.ordered {
		placed = top.Stream(orders, stream.Watermarks(watermark.Bounded(0).Idle(idleTimeout)))
		byRegion := placed.GroupBy("by-region", field(1))
		// Unlike Count, Aggregate makes the topic ordered.
		byRegion.Aggregate("regions", func() int64 { return 0 }, func(n int64, _ string) int64 { return n + 1 }).Updates().To(counts)
		byRegion.Windowed(window.Tumbling(salesWindow)).Count("sales").Final().
			MapRecord(func(r stream.Record[string, int64]) string {
				return sale{r.Key, r.Window.Start().Unix()}.result(r.Value)
			}).
			To(stream.NewTopic("sales", serde.String, serde.String))
	} else {
		placed = top.Stream(orders)
	}
	placed.GroupByKey().Count("customers").Updates().To(counts)
	placed.GroupBy("by-product", field(0)).Count("products").Updates().To(counts)
	if s.database != nil {
		placed.Into("rows", s.database)
	}
	if s.recounts {
		top.Backfill("products", 1)
	}
	return top
}

// A sale identifies a window of a region.
type sale struct {
	region string
	start  int64 // Unix time
}

func (s sale) result(count int64) string { return fmt.Sprint(s.region, " ", s.start, " ", count) }

// order writes the next order, and adds it to the expected results. Partitions take turns, and each has one customer.
func (w *world) order() {
	partition := w.orders % w.partitions
	customer, product, region := fmt.Sprint("c", partition), fmt.Sprint("p", w.orders%products), fmt.Sprint("r", w.orders%regions)
	w.orders++
	w.counts[customer]++
	w.counts[product]++
	if w.shop.ordered {
		w.counts[region]++
		w.sales[sale{region, time.Now().Truncate(salesWindow).Unix()}]++
	}
	value := fmt.Appendf(nil, "%-*s", orderBytes-len(customer), product+" "+region)
	w.client.Produce(w.t.Context(), &kgo.Record{Topic: orders.Name, Partition: int32(partition), Key: []byte(customer), Value: value}, nil)
}

// orderFor writes orders at a steady rate, which must be a multiple of 100 per second.
func (w *world) orderFor(d time.Duration, perSecond int) {
	for range d / (10 * time.Millisecond) {
		for range perSecond / 100 {
			w.order()
		}
		w.pass(10 * time.Millisecond)
	}
}

func (w *world) orderInEachPartition() {
	for range w.partitions {
		w.order()
	}
	w.pass(time.Second)
}

// verify closes the open windows, and checks all results.
func (w *world) verify() {
	var wantSales, gotSales []string
	for s, count := range w.sales {
		wantSales = append(wantSales, s.result(count))
	}
	w.pass(salesWindow)
	closing := time.Now().Truncate(salesWindow).Unix()
	w.orderInEachPartition()
	w.pass(time.Second + w.urgentReports(2))
	for _, r := range kafkatest.ReadAll(w.t, w.addrs, "sales", kgo.ReadCommitted())[0] {
		if field(1)(string(r.Value)) != fmt.Sprint(closing) {
			gotSales = append(gotSales, string(r.Value))
		}
	}
	require.ElementsMatch(w.t, wantSales, gotSales)
	got := map[string]int{}
	for _, r := range kafkatest.ReadAll(w.t, w.addrs, counts.Name, kgo.ReadCommitted())[0] {
		count, err := strconv.Atoi(string(r.Value))
		require.NoError(w.t, err)
		got[string(r.Key)] = count
	}
	require.Equal(w.t, w.counts, got)
}
