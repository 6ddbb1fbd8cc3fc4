package nexmark

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/aggregate"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const (
	recentAuctions = 10 // q6: auctions kept per seller
	topBids        = 10 // q19: bids kept per auction
)

// q6 averages the winning bids (as in q4) of each seller's ten latest-closing auctions.
func q6(top *stream.Topology, t *topics) {
	bidsOf(top, t).
		JoinTable(top.Table(auctionsOf(t)), soldFor).
		Filter(func(s Sold) bool { return s.Price >= 0 }).
		GroupByKey().
		Reduce("winning", func(a, b Sold) Sold {
			if b.Price > a.Price {
				return b
			}
			return a
		}).
		GroupBy("by-seller", func(s Sold) int64 { return s.Seller }).
		Aggregate("last-sold", func() []Sold { return nil }, withSold, withoutSold).
		Updates().
		Map(averagePrice).
		To(output(t, serde.Int64, serde.Int64))
}

// soldFor combines a bid with its auction. The price is -1 if the auction had expired.
func soldFor(b Bid, a Auction) Sold {
	s := Sold{Auction: a.ID, Seller: a.Seller, Closes: a.Expires, Price: b.Price}
	if b.Time > a.Expires {
		s.Price = -1
	}
	return s
}

// withSold inserts s in order of closing time and keeps the last recentAuctions entries.
func withSold(last []Sold, s Sold) []Sold {
	i, _ := slices.BinarySearchFunc(last, s, func(a, b Sold) int {
		return cmp.Or(cmp.Compare(a.Closes, b.Closes), cmp.Compare(a.Auction, b.Auction))
	})
	last = slices.Insert(last, i, s)
	return last[max(0, len(last)-recentAuctions):]
}

// withoutSold removes the auction. withSold immediately re-adds it with its new price, so no evicted entry is needed
// again.
func withoutSold(last []Sold, s Sold) []Sold {
	return slices.DeleteFunc(last, func(other Sold) bool { return other.Auction == s.Auction })
}

func averagePrice(last []Sold) int64 {
	var sum int64
	for _, s := range last {
		sum += s.Price
	}
	return sum / int64(len(last))
}

// q9 outputs each auction with its winning bid. The earliest bid wins ties.
func q9(top *stream.Topology, t *topics) {
	offersOf(top, t).
		JoinTable(top.Table(auctionsOf(t)), saleOf).
		Filter(func(s Sale) bool { return s.Offer.Time <= s.Auction.Expires }).
		GroupByKey().
		Reduce("winning", func(a, b Sale) Sale {
			if b.Offer.Price > a.Offer.Price {
				return b
			}
			return a
		}).
		Updates().
		To(output(t, serde.Int64, SaleSerde{}))
}

func saleOf(o Offer, a Auction) Sale { return Sale{a, o} }

// q18 keeps the latest bid per (bidder, auction). On equal timestamps, the later arrival wins.
func q18(top *stream.Topology, t *topics) {
	offersOf(top, t).
		SelectKey(func(o Offer) Pair { return Pair{o.Bidder, o.Auction} }).
		Repartition("by-bidder-and-auction").
		GroupByKey().
		Reduce("last", func(a, b Offer) Offer {
			if b.Time >= a.Time {
				return b
			}
			return a
		}).
		Updates().
		To(output(t, PairSerde{}, OfferSerde{}))
}

// q19 outputs one row per auction with its ranked top bids, whereas the original outputs one row per rank.
func q19(top *stream.Topology, t *topics) {
	offersOf(top, t).
		GroupByKey().
		Summarize("highest", aggregate.Top(topBids, func(o Offer) Offer { return o }, func(o Offer) int64 { return o.Price })).
		Updates().
		To(output(t, serde.Int64, HighestSerde{}))
}

// q20 uses a stream-table join instead of the original's two-sided join, because no bid precedes its auction.
func q20(top *stream.Topology, t *topics) {
	offersOf(top, t).
		JoinTable(top.Table(auctionsOf(t)).Filter(func(a Auction) bool { return a.Category == FirstCategory }), saleOf).
		To(output(t, serde.Int64, SaleSerde{}))
}
