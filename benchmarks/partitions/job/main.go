// Command job is the Go side of the partitions benchmark. It uses only Weir's public API, so that it also builds against earlier commits.
//
//	job ordered|unordered IDLE-TIMEOUT [FLAG OF stream.Main]...
package main

import (
	"log"
	"os"
	"strings"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

var (
	orders = stream.NewTopic("orders", serde.String, serde.String) // by customer: product, region and padding
	counts = stream.NewTopic("counts", serde.String, serde.Int64)
	sales  = stream.NewTopic("sales", serde.String, serde.Int64)
)

func product(order string) string { return strings.Fields(order)[0] }
func region(order string) string  { return strings.Fields(order)[1] }

func topology(ordered bool, idleTimeout time.Duration) *stream.Topology {
	count := func(name string, grouped stream.Grouped[string, string]) stream.Table[string, int64] {
		if ordered { // Weir must assume that a user's function depends on order
			return grouped.Aggregate(name, func() int64 { return 0 }, func(n int64, _ string) int64 { return n + 1 })
		}
		return grouped.Count(name)
	}
	top := stream.New("shop")
	placed := top.Stream(orders, stream.Watermarks(watermark.Bounded(5*time.Minute).Idle(idleTimeout)))
	byRegion := placed.GroupBy("by-region", region)
	count("customers", placed.GroupByKey()).Updates().To(counts)
	count("products", placed.GroupBy("by-product", product)).Updates().To(counts)
	count("regions", byRegion).Updates().To(counts)
	byRegion.Windowed(window.Tumbling(time.Hour)).Count("hourly").Final().
		MapRecord(func(r stream.Record[string, int64]) int64 { return r.Value }).To(sales) // only one window closes
	return top
}

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: job ordered|unordered IDLE-TIMEOUT [FLAG]...")
	}
	ordered := os.Args[1] == "ordered"
	idleTimeout, err := time.ParseDuration(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	os.Args = append(os.Args[:1], os.Args[3:]...)
	stream.Main(func() *stream.Topology { return topology(ordered, idleTimeout) })
}
