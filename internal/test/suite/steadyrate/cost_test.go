package steadyrate

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/test/kit/cost"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

var noDisorder = stream.Watermarks(watermark.Bounded(0))

type records = stream.Stream[string, string]

func TestCostOfASteadyRate(t *testing.T) {
	plain := func(top *stream.Topology) records { return top.Stream(orders) }
	left := func(order string, _ *string) string { return order }
	for name, c := range map[string]struct {
		job    func(*stream.Topology) records
		counts cost.Counts
	}{
		"copy": {plain, cost.Counts{Requests: 69, Allocations: 1770}},
		"no input": {func(top *stream.Topology) records {
			return top.Stream(prices).Repartition("again")
		}, cost.Counts{Requests: 4, Allocations: 470}},
		"MaxAhead": {func(top *stream.Topology) records {
			return top.Stream(orders, stream.Watermarks(watermark.Bounded(0).MaxAhead(time.Hour)))
		}, cost.Counts{Requests: 69, Allocations: 1770}},
		"idle input": {func(top *stream.Topology) records {
			top.Stream(prices, stream.Watermarks(watermark.Bounded(0).Idle(200*ms))).To(out)
			return plain(top)
		}, cost.Counts{Requests: 260, Allocations: 4100}},
		"global table": {func(top *stream.Topology) records {
			return plain(top).LeftJoinGlobal(top.GlobalTable(prices), strings.ToUpper, left)
		}, cost.Counts{Requests: 69, Allocations: 1940}},
		"join": {joinOrdersWithPrices, cost.Counts{Requests: 98, Allocations: 4740, Syncs: 4}},
		"lookup after a repartition": {func(top *stream.Topology) records {
			return plain(top).SelectKey(strings.ToUpper).Repartition("by-product").LeftJoinTable(top.Table(prices), left)
		}, cost.Counts{Requests: 80, Allocations: 2880, Syncs: 3}},
		"saga": {startSagas, cost.Counts{Requests: 69, Allocations: 10630, Syncs: 3}},
	} {
		t.Run(name, func(t *testing.T) {
			top := stream.New("cost")
			c.job(top).To(out)
			topics := []string{"orders", "prices", "out", "commands", "replies"}
			cost.Check(t, cost.Job{Topology: top, Topics: topics, Partitions: 1, Record: func(n int) *kgo.Record {
				return numbered("orders", n)
			}}, c.counts)
		})
	}
}

// The tasks are still sampling keys, but the samples are full. Each flush syncs one file per input and partition.
func TestCostOfAJoinOnManyPartitions(t *testing.T) {
	top := stream.New("cost")
	joinOrdersWithPrices(top).To(out)
	cost.Check(t, cost.Job{
		Topology: top, Topics: []string{"orders", "prices", "out"}, Partitions: 64, WarmUp: 20 * time.Second,
		Record: func(n int) *kgo.Record { return numbered([]string{"orders", "prices"}[n%2], n/2) },
	}, cost.Counts{Requests: 100, Allocations: 18800, Syncs: 128}) // runs of the same code send 74 to 100 requests
}

func numbered(topic string, n int) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(strconv.Itoa(n)), Value: []byte("v")}
}

func joinOrdersWithPrices(top *stream.Topology) records {
	return top.Stream(orders, noDisorder).
		Join("priced", top.Stream(prices, noDisorder), join.Within(time.Second), func(order, _ string) string { return order })
}

func startSagas(top *stream.Topology) records {
	commands := stream.NewTopic("commands", serde.String, serde.String)
	checkout := saga.Saga[string]{Name: "checkout", Replies: "replies", Steps: []saga.Step[string]{
		{Name: "charge", Do: saga.Send(commands, stream.Identity[string])},
	}}
	return checkout.Run(top, top.Stream(orders)).Map(func(s saga.Status[string]) string { return s.Data })
}
