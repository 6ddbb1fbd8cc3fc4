package nexmark

import (
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// Prices holds one auction's daily bid statistics, the output of Nexmark query 17. Its elements are the total bid
// count, the counts of low-, medium- and high-priced bids, and the minimum, maximum, average and sum of the prices.
type Prices [8]int64

// PricesSerde serializes [Prices], the auction statistics of Nexmark query 17, as eight big-endian int64 values.
type PricesSerde struct{}

// Append implements serde.Serde.
func (PricesSerde) Append(dst []byte, p Prices) ([]byte, error) {
	return appendNumbers(dst, p[:]...), nil
}

// Decode implements serde.Serde.
func (PricesSerde) Decode(src []byte) (p Prices, err error) { return p, numbers(p[:], src) }

const (
	least = iota + High + 1
	greatest
	average
	sum
)

// q17 drops a day's state when its window closes, whereas the original keeps it forever.
func q17(top *stream.Topology, t *topics) {
	bidsOf(top, t).
		GroupByKey().
		Windowed(window.Tumbling(DayLong).Grace(Grace)).
		Aggregate("prices", func() Prices { return Prices{} }, func(p Prices, b Bid) Prices {
			if p[Bids] == 0 || b.Price < p[least] {
				p[least] = b.Price
			}
			p[greatest] = max(p[greatest], b.Price)
			p[sum] += b.Price
			p[Bids]++
			p[rank(b.Price)]++
			return p
		}).
		Updates().
		Map(func(p Prices) Prices { p[average] = p[sum] / p[Bids]; return p }).
		SelectKeyRecord(stream.WindowKey).
		To(output(t, serde.TimeWindowed(serde.Int64, DayLong), PricesSerde{}))
}

// InChannel is the composite grouping key of Nexmark query 16. Channel is the site that referred a bid, such as
// "Google". Number is a bidder or auction ID in the first aggregation, and the day's start time in the second.
type InChannel struct {
	Number  int64
	Channel string
}

// InChannelSerde serializes an [InChannel] grouping key as a big-endian int64 (Number) followed by a length-prefixed
// string (Channel).
type InChannelSerde struct{}

// Append implements serde.Serde.
func (InChannelSerde) Append(dst []byte, k InChannel) ([]byte, error) {
	return appendTexts(appendNumbers(dst, k.Number), k.Channel), nil
}

// Decode implements serde.Serde.
func (InChannelSerde) Decode(src []byte) (k InChannel, err error) {
	r := reader{rest: src}
	k.Number, k.Channel = r.number(), r.text()
	return k, r.end()
}

// A Report holds the daily bid statistics that Nexmark query 16 outputs for one referring site. Elements 0-3 count
// bids: all, low-priced, medium-priced and high-priced. Elements 4-7 count distinct bidders, and 8-11 distinct
// auctions, in the same categories. Element 12 is the last bid's time in Unix milliseconds, rounded down to a second.
type Report [13]int64

const (
	priceCounters = 4                 // counters per group in a Report
	latest        = len(Report{}) - 1 // index of the last bid's time, in Unix ms
)

// ReportSerde serializes a [Report], the bid statistics of Nexmark query 16, as 13 big-endian int64 values.
type ReportSerde struct{}

// Append implements serde.Serde.
func (ReportSerde) Append(dst []byte, r Report) ([]byte, error) {
	return appendNumbers(dst, r[:]...), nil
}

// Decode implements serde.Serde.
func (ReportSerde) Decode(src []byte) (r Report, err error) { return r, numbers(r[:], src) }

// plus merges two partial reports.
func (r Report) plus(s Report) Report {
	for i := range latest {
		r[i] += s[i]
	}
	r[latest] = max(r[latest], s[latest])
	return r
}

// markDistinct sets the four counters starting at index at to 1 for each price range in which s has bids.
func (r Report) markDistinct(s Report, at int) Report {
	for i := range priceCounters {
		r[at+i] = min(1, s[i])
	}
	return r
}

// q16 computes distinct counts in two stages like q15, but per channel.
func q16(top *stream.Topology, t *topics) {
	all := offersOf(top, t)
	bidders := dayByDay("bidder", all.SelectKey(func(o Offer) InChannel { return InChannel{o.Bidder, o.Channel} }),
		func(r Report) Report { return r.markDistinct(r, priceCounters) })
	auctions := dayByDay("auction", all.SelectKey(func(o Offer) InChannel { return InChannel{o.Auction, o.Channel} }),
		func(r Report) Report { return Report{}.markDistinct(r, 2*priceCounters) })
	bidders.Merge(auctions).
		GroupByKey().
		Reduce("reports", Report.plus).
		Updates().
		To(output(t, InChannelSerde{}, ReportSerde{}))
}

// dayByDay counts bids per key and day, and re-keys each final result by channel and day.
func dayByDay(entity string, of stream.Stream[InChannel, Offer], report func(Report) Report) stream.Stream[InChannel, Report] {
	return of.
		Map(func(o Offer) Pair { return Pair{o.Price, o.Time} }).
		Repartition("by-"+entity).
		GroupByKey().
		Windowed(window.Tumbling(DayLong).Grace(Grace)).
		Aggregate("per-"+entity, func() Report { return Report{} }, func(r Report, p Pair) Report {
			r[Bids]++
			r[rank(p[0])]++
			r[latest] = max(r[latest], p[1]-p[1]%time.Second.Milliseconds())
			return r
		}).
		Final().
		Map(report).
		SelectKeyRecord(func(r stream.Record[InChannel, Report]) InChannel {
			return InChannel{r.Window.StartMs(), r.Key.Channel}
		}).
		Repartition(entity + "s-by-day")
}
