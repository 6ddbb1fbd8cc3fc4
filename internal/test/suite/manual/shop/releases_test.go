package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func numbers(name string) stream.Topic[string, int64] {
	return stream.NewTopic(name, serde.String, serde.JSON[int64]())
}

const smallestCounted = 100 // cents, from release 5 on

// release returns the tutorial's job with the changes of the releases up to n, and without their backfills.
func release(n int) *stream.Topology {
	top := stream.New("shop")
	placed := top.Stream(orders, stream.Watermarks(watermark.Bounded(5*time.Minute).Idle(time.Minute)))
	placed.Filter(func(o Order) bool { return o.Cents >= 5000 }).To(large)
	sold := placed.LeftJoinTable(top.Table(customers), func(o Order, c *Customer) Sale {
		if c == nil {
			return Sale{Country: "unknown", Cents: o.Cents}
		}
		return Sale{Country: c.Country, Cents: o.Cents}
	})
	sold.To(sales)
	zero := func() int64 { return 0 }
	add := func(sum int64, s Sale) int64 { return sum + s.Cents }
	withStart := func(r stream.Record[string, int64]) Revenue { return Revenue{r.Window.Start(), r.Value} }
	byCountry := sold.GroupBy("by-country", func(s Sale) string { return s.Country })
	hourly := byCountry.Windowed(window.Tumbling(time.Hour))
	hourly.Aggregate("hourly", zero, add).Final().MapRecord(withStart).To(revenue)
	hourly.Late().To(late)

	counted, spent, population := sold, "spent", "population"
	if n >= 5 {
		counted = sold.Filter(func(s Sale) bool { return s.Cents >= smallestCounted })
	}
	if n >= 10 {
		spent, population = "lifetime", "residents"
		top.Renamed("spent", spent)
	}
	counted.GroupByKey().Aggregate(spent, zero, add).Updates().To(numbers("spending"))
	if n >= 3 {
		byCountry.Aggregate("turnover", zero, add).Updates().To(numbers("turnover"))
	}
	if n >= 4 {
		byCountry.Count("visits").Updates().To(numbers("visits"))
	}
	if n >= 6 {
		byCountry.Windowed(window.Tumbling(24*time.Hour)).Aggregate("daily", zero, add).Final().MapRecord(withStart).
			To(stream.NewTopic("daily", serde.String, serde.JSON[Revenue]()))
	}
	if n >= 7 {
		placed.GroupByKey().Count("recent").Updates().To(numbers("recent"))
	}
	if n >= 8 {
		top.Table(customers).GroupBy("homes", func(c Customer) string { return c.Country }).Count("population").Updates().To(numbers(population))
	}
	return top
}

func backfilled(n int, name string, revision int, opts ...stream.BackfillOption) *stream.Topology {
	top := release(n)
	top.Backfill(name, revision, opts...)
	return top
}

func TestTenReleasesWithCompactionAndRetention(t *testing.T) {
	tier.Integration(t, "it needs the log cleaner of a real broker")
	s := openShop(t)
	s.deployUnderTraffic(topology())

	s.expect("spending", func(o sale) (string, int64) { return o.Customer, o.Cents })
	s.deployUnderTraffic(backfilled(2, "spending", 1))

	s.expect("turnover", func(o sale) (string, int64) { return o.country, o.Cents })
	s.deployUnderTraffic(backfilled(3, "turnover", 1)) // the topic of customers is compacted, but still whole

	s.compactCustomers()
	s.refuses(backfilled(4, "visits", 1), `pass stream.CurrentRows("customers") to Backfill`)
	today, current := s.quarter, stream.CurrentRows("customers")
	s.expect("visits", func(o sale) (string, int64) { return countryOf(o.number, max(o.quarter, today)), 1 })
	s.deployUnderTraffic(backfilled(4, "visits", 1, current))

	s.expect("spending", func(o sale) (string, int64) { return o.Customer, o.Cents * oneIf(o.Cents >= smallestCounted) })
	s.deployUnderTraffic(backfilled(5, "spent", 1, current, stream.CorrectSinks()))

	s.expireOrders(s.start.Add(12 * time.Hour))
	since := s.start.Add(18 * time.Hour)
	s.refuses(backfilled(6, "spent", 2, current), "topic orders has deleted old records")
	s.refuses(backfilled(6, "spent", 2, current, stream.Since(since)), `DroppedBefore("spent"`)
	s.deployUnderTraffic(release(6)) // in the morning of the second day

	s.refuses(backfilled(7, "recent", 1), "stream.Since")
	s.expect("recent", func(o sale) (string, int64) { return o.Customer, oneIf(!o.At.Before(since)) })
	s.deployUnderTraffic(backfilled(7, "recent", 1, stream.Since(since)))

	s.refuses(release(8), `top.Backfill("population", 1)`)
	s.deployUnderTraffic(backfilled(8, "population", 1))
	s.awaitRows("population", s.population())

	s.rollback = s.lastDeployment()
	s.deployUnderTraffic(backfilled(7, "recent", 1, stream.Since(since)))
	s.rollback = ""

	s.deployUnderTraffic(backfilled(10, "population", 1))
	for range 3 { // into the fourth day
		s.trade(func() {})
	}
	s.awaitRows("residents", s.population())
	s.awaitWindows("daily", 24*time.Hour, s.start.Add(48*time.Hour))
	require.Len(t, s.read("sales"), len(s.sold))
	require.Empty(t, s.read("late"))
}

func oneIf(holds bool) int64 {
	if holds {
		return 1
	}
	return 0
}
