package nexmark

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// Window parameters shared by the queries. Grace is long because, downstream of a repartition topic, Kafka Streams
// measures lateness against the highest timestamp seen, and upstream partitions advance unevenly.
const (
	Size    = 10 * time.Second
	Advance = 2 * time.Second
	Gap     = 10 * time.Second
	DayLong = time.Minute // length of a "day"; the events span only minutes
	Grace   = 30 * time.Second

	euros = 908 // q1: euros per 1,000 dollars
	every = 123 // q2: selects auction IDs divisible by this
)

// A Query describes one Nexmark query and the topics it uses.
type Query struct {
	Name    string
	Inputs  []string // topics, without the prefix
	Beside  []string // topics of global tables
	Through []string // high-volume repartition topics, which must be drained before a run ends
	Many    bool     // use the input with more persons and auctions and no bids
	topology
}

// topology adds a query to top.
type topology func(top *stream.Topology, t *topics)

// Queries lists all implemented queries.
var Queries = []Query{
	// Pass-through.
	{Name: "q0", Inputs: bids, topology: q0},
	// Currency conversion.
	{Name: "q1", Inputs: bids, topology: q1},
	// Bids for some auctions.
	{Name: "q2", Inputs: bids, topology: q2},
	// Sellers in three states with auctions in one category.
	{Name: "q3", Inputs: []string{"auctions", "persons"},
		Through: []string{"sellers-left", "sellers-right", "sellers-answers"}, Many: true, topology: q3},
	// Average closing price of each category.
	{Name: "q4", Inputs: []string{"auctions", "bids"}, topology: q4},
	// Auction with the most bids in 10 s, every 2 s.
	{Name: "q5", Inputs: bids, topology: q5},
	// Average price of each seller's last ten auctions.
	{Name: "q6", Inputs: []string{"auctions", "bids"}, topology: q6},
	// Highest bid of every 10 s.
	{Name: "q7", Inputs: bids, topology: q7},
	// Persons who sell within 10 s of registering.
	{Name: "q8", Inputs: []string{"persons", "auctions"},
		Through: []string{"by-seller"}, Many: true, topology: q8},
	// Each auction with its winning bid.
	{Name: "q9", Inputs: []string{"auctions", "offers"}, topology: q9},
	// Bid count per bidder session.
	{Name: "q11", Inputs: bids, Through: []string{"by-bidder"}, topology: q11},
	// Bid count per bidder in 10 s windows.
	{Name: "q12", Inputs: bids, Through: []string{"by-bidder"}, topology: q12},
	// Bids joined with a side input.
	{Name: "q13", Inputs: bids, Beside: []string{"side"}, topology: q13},
	// Bids in a price range, with computed columns.
	{Name: "q14", Inputs: bids, topology: q14},
	// Daily counts of bids, distinct bidders and distinct auctions.
	{Name: "q15", Inputs: bids, Through: []string{"by-bidder"}, topology: q15},
	// The same daily counts per channel and price range.
	{Name: "q16", Inputs: offers, Through: []string{"by-bidder", "by-auction"}, topology: q16},
	// Daily bid and price statistics per auction.
	{Name: "q17", Inputs: bids, topology: q17},
	// Last bid of each bidder for each auction.
	{Name: "q18", Inputs: offers, Through: []string{"by-bidder-and-auction"}, topology: q18},
	// Ten highest bids of each auction.
	{Name: "q19", Inputs: offers, topology: q19},
	// Bids with their auctions, of one category.
	{Name: "q20", Inputs: []string{"auctions", "offers"}, topology: q20},
	// Bids with their channel ID.
	{Name: "q21", Inputs: offers, topology: q21},
	// Bids with the directories of their URL.
	{Name: "q22", Inputs: offers, topology: q22},
}

var (
	bids   = []string{"bids"}
	offers = []string{"offers"}
)

// Named returns the query with the given name and reports whether it exists.
func Named(name string) (Query, bool) {
	i := slices.IndexFunc(Queries, func(q Query) bool { return q.Name == name })
	if i < 0 {
		return Query{}, false
	}
	return Queries[i], true
}

// Topology builds the query as a Weir topology with the application name app. Its input topics are named prefix, a hyphen and the
// input's name, as in "prefix-bids". It writes its results to the topic out.
func (q Query) Topology(app, prefix, out string) *stream.Topology {
	return q.build(stream.New(app), &topics{prefix: prefix, out: out})
}

// JSONTopology is like [Query.Topology], but all input and output values are JSON, and the input's keys are decimal text. State and
// repartition topics keep the binary formats. toBinary converts an output value to the form that [Expected] has.
func (q Query) JSONTopology(app, prefix, out string) (top *stream.Topology, toBinary func(value []byte) ([]byte, error)) {
	top, t := stream.New(app), &topics{prefix: prefix, out: out, json: true}
	top.Use(serde.Serde[int64](decimalSerde{}))
	q.build(top, t)
	return top, t.toBinary
}

func (q Query) build(top *stream.Topology, t *topics) *stream.Topology {
	top.Use(serde.Serde[Bid](BidSerde{}))
	top.Use(serde.Serde[Auction](AuctionSerde{}))
	top.Use(serde.Serde[Person](PersonSerde{}))
	top.Use(serde.Serde[Pair](PairSerde{}))
	top.Use(serde.Serde[Day](DaySerde{}))
	top.Use(serde.Serde[Offer](OfferSerde{}))
	top.Use(serde.Serde[Sale](SaleSerde{}))
	top.Use(serde.Serde[Sold](SoldSerde{}))
	top.Use(serde.Serde[[]Sold](LastSoldSerde{}))
	top.Use(serde.Serde[Highest](HighestSerde{}))
	top.Use(serde.Serde[Prices](PricesSerde{}))
	top.Use(serde.Serde[InChannel](InChannelSerde{}))
	top.Use(serde.Serde[Report](ReportSerde{}))
	q.topology(top, t)
	return top
}

func bidsOf(top *stream.Topology, t *topics) stream.Stream[int64, Bid] {
	return top.Stream(input(t, "bids", BidSerde{}))
}

func offersOf(top *stream.Topology, t *topics) stream.Stream[int64, Offer] {
	return top.Stream(input(t, "offers", OfferSerde{}))
}

func auctionsOf(t *topics) stream.Topic[int64, Auction] {
	return input(t, "auctions", AuctionSerde{})
}

func personsOf(t *topics) stream.Topic[int64, Person] {
	return input(t, "persons", PersonSerde{})
}

func q0(top *stream.Topology, t *topics) {
	bidsOf(top, t).To(output(t, serde.Int64, BidSerde{}))
}

func q1(top *stream.Topology, t *topics) {
	bidsOf(top, t).Map(inEuros).To(output(t, serde.Int64, BidSerde{}))
}

func inEuros(b Bid) Bid { b.Price = b.Price * euros / 1000; return b }

func q2(top *stream.Topology, t *topics) {
	bidsOf(top, t).Filter(func(b Bid) bool { return b.Auction%every == 0 }).Map(priceOf).To(output(t, serde.Int64, serde.Int64))
}

func priceOf(b Bid) int64 { return b.Price }

// q3 outputs a row for each auction in one category whose seller lives in OR, ID or CA.
func q3(top *stream.Topology, t *topics) {
	sellers := top.Table(personsOf(t)).
		Filter(func(p Person) bool { return p.State == "OR" || p.State == "ID" || p.State == "CA" })
	top.Table(auctionsOf(t)).
		Filter(func(a Auction) bool { return a.Category == FirstCategory }).
		JoinForeign("sellers", sellers, func(a Auction) int64 { return a.Seller },
			func(_ Auction, p Person) string { return p.Name + "," + p.City + "," + p.State }).
		Updates().
		To(output(t, serde.Int64, serde.String))
}

// q4 maintains the average winning bid per category. The winning bid is the highest one before the auction expires.
// Pairs are (category, price) before the aggregation and (sum, count) after it.
func q4(top *stream.Topology, t *topics) {
	bidsOf(top, t).
		JoinTable(top.Table(auctionsOf(t)), inTime).
		Filter(func(p Pair) bool { return p[1] >= 0 }).
		GroupByKey().
		Reduce("winning", higher).
		GroupBy("by-category", func(p Pair) int64 { return p[0] }, stream.SkipUnchanged()).
		Aggregate("averages", func() Pair { return Pair{} },
			func(sum, p Pair) Pair { return Pair{sum[0] + p[1], sum[1] + 1} },
			func(sum, p Pair) Pair { return Pair{sum[0] - p[1], sum[1] - 1} }).
		Updates().
		Map(func(p Pair) int64 { return p[0] / p[1] }).
		To(output(t, serde.Int64, serde.Int64))
}

// inTime returns the (category, price) of a bid. The price is -1 if the auction had expired.
func inTime(b Bid, a Auction) Pair {
	if b.Time > a.Expires {
		return Pair{a.Category, -1}
	}
	return Pair{a.Category, b.Price}
}

func higher(a, b Pair) Pair {
	if b[1] > a[1] {
		return b
	}
	return a
}

// q5 outputs the (auction, bid count) with the most bids per window. The older auction wins ties.
func q5(top *stream.Topology, t *topics) {
	perWindow(bidsOf(top, t).
		GroupByKey().
		Windowed(window.Hopping(Size, Advance).Grace(Grace)).
		Count("bids").
		Final().
		MapRecord(func(r stream.Record[int64, int64]) Pair { return Pair{r.Key, r.Value} }), hotter, t)
}

func hotter(a, b Pair) Pair {
	if cmp.Or(cmp.Compare(b[1], a[1]), cmp.Compare(a[0], b[0])) > 0 {
		return b
	}
	return a
}

// perWindow reduces per-key window results to one pair per window.
func perWindow(of stream.Stream[int64, Pair], f func(a, b Pair) Pair, t *topics) {
	of.SelectKeyRecord(windowOf[int64, Pair]).
		Repartition("by-window").
		GroupByKey().
		Reduce("best", f).
		Updates().
		To(output(t, serde.Int64, PairSerde{}))
}

func windowOf[K, V any](r stream.Record[K, V]) int64 { return r.Window.StartMs() }

// q7 outputs the (bidder, price) of the highest bid per window. The lower bidder ID wins ties.
func q7(top *stream.Topology, t *topics) {
	perWindow(bidsOf(top, t).
		Map(func(b Bid) Pair { return Pair{b.Bidder, b.Price} }).
		GroupByKey().
		Windowed(window.Tumbling(Size).Grace(Grace)).
		Reduce("highest", hotter).
		Final(), hotter, t)
}

// q8 uses an interval join, whereas the original uses tumbling windows.
func q8(top *stream.Topology, t *topics) {
	auctions := top.Stream(auctionsOf(t)).
		SelectKey(func(a Auction) int64 { return a.Seller }).
		Repartition("by-seller")
	top.Stream(personsOf(t)).
		Join("sells-soon", auctions, join.Within(Size).Grace(Grace), func(_ Person, a Auction) int64 { return a.ID }).
		To(output(t, serde.Int64, serde.Int64))
}

func byBidder(top *stream.Topology, t *topics) stream.Stream[int64, Bid] {
	return bidsOf(top, t).SelectKey(func(b Bid) int64 { return b.Bidder }).Repartition("by-bidder")
}

func q11(top *stream.Topology, t *topics) {
	byBidder(top, t).
		GroupByKey().
		Sessions(window.Gap(Gap).Grace(Grace)).
		Count("bids").
		Final().
		SelectKeyRecord(stream.WindowKey).
		To(output(t, serde.Windowed(serde.Int64), serde.Int64))
}

// q12 uses event-time windows instead of the original's processing-time windows, so that its output can be verified.
func q12(top *stream.Topology, t *topics) {
	byBidder(top, t).
		GroupByKey().
		Windowed(window.Tumbling(Size).Grace(Grace)).
		Count("bids").
		Updates().
		SelectKeyRecord(stream.WindowKey).
		To(output(t, serde.TimeWindowed(serde.Int64, Size), serde.Int64))
}

// q15 computes distinct counts in two stages: one result per bidder or auction and day, then a sum per day.
func q15(top *stream.Topology, t *topics) {
	days := window.Tumbling(DayLong).Grace(Grace)
	perBidder := byDay("bidders-by-day", byBidder(top, t).
		GroupByKey().
		Windowed(days).
		Aggregate("per-bidder", func() Day { return Day{} }, countBid).
		Final().
		Map(func(d Day) Day { return d.markDistinct(d, Bidders) }))
	perAuction := byDay("auctions-by-day", bidsOf(top, t).
		GroupByKey().
		Windowed(days).
		Aggregate("per-auction", func() Day { return Day{} }, countBid).
		Final().
		Map(func(d Day) Day { return Day{}.markDistinct(d, Auctions) }))
	perBidder.Merge(perAuction).
		GroupByKey().
		Reduce("days", Day.plus).
		Updates().
		To(output(t, serde.Int64, DaySerde{}))
}

func byDay(name string, of stream.Stream[int64, Day]) stream.Stream[int64, Day] {
	return of.SelectKeyRecord(windowOf[int64, Day]).Repartition(name)
}

func countBid(d Day, b Bid) Day {
	d[Bids]++
	d[rank(b.Price)]++
	return d
}
