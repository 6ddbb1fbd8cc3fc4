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

// topology adds a query to top. in maps an input name to its topic name.
type topology func(top *stream.Topology, in func(string) string, out string)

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
	top := stream.New(app)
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
	q.topology(top, func(name string) string { return prefix + "-" + name }, out)
	return top
}

func bidsOf(top *stream.Topology, in func(string) string) stream.Stream[int64, Bid] {
	return top.Stream(stream.NewTopic(in("bids"), serde.Int64, BidSerde{}))
}

func offersOf(top *stream.Topology, in func(string) string) stream.Stream[int64, Offer] {
	return top.Stream(stream.NewTopic(in("offers"), serde.Int64, OfferSerde{}))
}

func auctionsOf(in func(string) string) stream.Topic[int64, Auction] {
	return stream.NewTopic(in("auctions"), serde.Int64, AuctionSerde{})
}

func personsOf(in func(string) string) stream.Topic[int64, Person] {
	return stream.NewTopic(in("persons"), serde.Int64, PersonSerde{})
}

func q0(top *stream.Topology, in func(string) string, out string) {
	bidsOf(top, in).To(stream.NewTopic(out, serde.Int64, BidSerde{}))
}

func q1(top *stream.Topology, in func(string) string, out string) {
	bidsOf(top, in).Map(inEuros).To(stream.NewTopic(out, serde.Int64, BidSerde{}))
}

func inEuros(b Bid) Bid { b.Price = b.Price * euros / 1000; return b }

func q2(top *stream.Topology, in func(string) string, out string) {
	bidsOf(top, in).Filter(func(b Bid) bool { return b.Auction%every == 0 }).Map(priceOf).To(stream.NewTopic(out, serde.Int64, serde.Int64))
}

func priceOf(b Bid) int64 { return b.Price }

// q3 outputs a row for each auction in one category whose seller lives in OR, ID or CA.
func q3(top *stream.Topology, in func(string) string, out string) {
	sellers := top.Table(personsOf(in)).
		Filter(func(p Person) bool { return p.State == "OR" || p.State == "ID" || p.State == "CA" })
	top.Table(auctionsOf(in)).
		Filter(func(a Auction) bool { return a.Category == FirstCategory }).
		JoinForeign("sellers", sellers, func(a Auction) int64 { return a.Seller },
			func(_ Auction, p Person) string { return p.Name + "," + p.City + "," + p.State }).
		Updates().
		To(stream.NewTopic(out, serde.Int64, serde.String))
}

// q4 maintains the average winning bid per category. The winning bid is the highest one before the auction expires.
// Pairs are (category, price) before the aggregation and (sum, count) after it.
func q4(top *stream.Topology, in func(string) string, out string) {
	bidsOf(top, in).
		JoinTable(top.Table(auctionsOf(in)), inTime).
		Filter(func(p Pair) bool { return p[1] >= 0 }).
		GroupByKey().
		Reduce("winning", higher).
		GroupBy("by-category", func(p Pair) int64 { return p[0] }, stream.SkipUnchanged()).
		Aggregate("averages", func() Pair { return Pair{} },
			func(sum, p Pair) Pair { return Pair{sum[0] + p[1], sum[1] + 1} },
			func(sum, p Pair) Pair { return Pair{sum[0] - p[1], sum[1] - 1} }).
		Updates().
		Map(func(p Pair) int64 { return p[0] / p[1] }).
		To(stream.NewTopic(out, serde.Int64, serde.Int64))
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
func q5(top *stream.Topology, in func(string) string, out string) {
	perWindow(bidsOf(top, in).
		GroupByKey().
		Windowed(window.Hopping(Size, Advance).Grace(Grace)).
		Count("bids").
		Final().
		MapRecord(func(r stream.Record[int64, int64]) Pair { return Pair{r.Key, r.Value} }), hotter, out)
}

func hotter(a, b Pair) Pair {
	if cmp.Or(cmp.Compare(b[1], a[1]), cmp.Compare(a[0], b[0])) > 0 {
		return b
	}
	return a
}

// perWindow reduces per-key window results to one pair per window.
func perWindow(of stream.Stream[int64, Pair], f func(a, b Pair) Pair, out string) {
	of.SelectKeyRecord(windowOf[int64, Pair]).
		Repartition("by-window").
		GroupByKey().
		Reduce("best", f).
		Updates().
		To(stream.NewTopic(out, serde.Int64, PairSerde{}))
}

func windowOf[K, V any](r stream.Record[K, V]) int64 { return r.Window.StartMs() }

// q7 outputs the (bidder, price) of the highest bid per window. The lower bidder ID wins ties.
func q7(top *stream.Topology, in func(string) string, out string) {
	perWindow(bidsOf(top, in).
		Map(func(b Bid) Pair { return Pair{b.Bidder, b.Price} }).
		GroupByKey().
		Windowed(window.Tumbling(Size).Grace(Grace)).
		Reduce("highest", hotter).
		Final(), hotter, out)
}

// q8 uses an interval join, whereas the original uses tumbling windows.
func q8(top *stream.Topology, in func(string) string, out string) {
	auctions := top.Stream(auctionsOf(in)).
		SelectKey(func(a Auction) int64 { return a.Seller }).
		Repartition("by-seller")
	top.Stream(personsOf(in)).
		Join("sells-soon", auctions, join.Within(Size).Grace(Grace), func(_ Person, a Auction) int64 { return a.ID }).
		To(stream.NewTopic(out, serde.Int64, serde.Int64))
}

func byBidder(top *stream.Topology, in func(string) string) stream.Stream[int64, Bid] {
	return bidsOf(top, in).SelectKey(func(b Bid) int64 { return b.Bidder }).Repartition("by-bidder")
}

func q11(top *stream.Topology, in func(string) string, out string) {
	byBidder(top, in).
		GroupByKey().
		Sessions(window.Gap(Gap).Grace(Grace)).
		Count("bids").
		Final().
		SelectKeyRecord(stream.WindowKey).
		To(stream.NewTopic(out, serde.Windowed(serde.Int64), serde.Int64))
}

// q12 uses event-time windows instead of the original's processing-time windows, so that its output can be verified.
func q12(top *stream.Topology, in func(string) string, out string) {
	byBidder(top, in).
		GroupByKey().
		Windowed(window.Tumbling(Size).Grace(Grace)).
		Count("bids").
		Updates().
		SelectKeyRecord(stream.WindowKey).
		To(stream.NewTopic(out, serde.TimeWindowed(serde.Int64, Size), serde.Int64))
}

// q15 computes distinct counts in two stages: one result per bidder or auction and day, then a sum per day.
func q15(top *stream.Topology, in func(string) string, out string) {
	days := window.Tumbling(DayLong).Grace(Grace)
	perBidder := byDay("bidders-by-day", byBidder(top, in).
		GroupByKey().
		Windowed(days).
		Aggregate("per-bidder", func() Day { return Day{Bidders: 1} }, countBid).
		Final())
	perAuction := byDay("auctions-by-day", bidsOf(top, in).
		GroupByKey().
		Windowed(days).
		Count("per-auction").
		Final().
		Map(func(int64) Day { return Day{Auctions: 1} }))
	perBidder.Merge(perAuction).
		GroupByKey().
		Reduce("days", Day.plus).
		Updates().
		To(stream.NewTopic(out, serde.Int64, DaySerde{}))
}

func byDay(name string, of stream.Stream[int64, Day]) stream.Stream[int64, Day] {
	return of.SelectKeyRecord(windowOf[int64, Day]).Repartition(name)
}

func countBid(d Day, b Bid) Day {
	d[Bids]++
	d[rank(b.Price)]++
	return d
}
