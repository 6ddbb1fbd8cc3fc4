package nexmark

// A Pair is a tuple of two integers, such as a bid's price and timestamp. Nexmark queries use it for small intermediate
// and output values.
type Pair [2]int64

// A Day is the output of Nexmark query 15 for one day: the numbers of bids, of distinct bidders and of distinct auctions, each in total
// and in three price ranges.
type Day [12]int64

// Indexes into a Day: total bids, and bids by price range (below 10,000 cents, below 1,000,000, and the rest). The same four counts of
// distinct bidders and distinct auctions start at Bidders and Auctions.
const (
	Bids = iota
	Low
	Middle
	High
	Bidders
	Auctions = 2 * Bidders
)

// markDistinct sets the four counters starting at index at to 1 for each price range in which e has bids.
func (d Day) markDistinct(e Day, at int) Day {
	for i := range priceCounters {
		d[at+i] = min(1, e[i])
	}
	return d
}

// plus merges two partial counts.
func (d Day) plus(e Day) Day {
	for i := range d {
		d[i] += e[i]
	}
	return d
}

// rank returns the Day index of the range that contains price.
func rank(price int64) int {
	switch {
	case price < 10_000:
		return Low
	case price < 1_000_000:
		return Middle
	}
	return High
}

// PairSerde serializes a [Pair] as two big-endian int64 values. Decoding fails unless the input is exactly 16 bytes.
type PairSerde struct{}

// DaySerde serializes a [Day], the daily bid statistics of Nexmark query 15, as twelve big-endian int64 values.
type DaySerde struct{}

// Append implements serde.Serde.
func (PairSerde) Append(dst []byte, p Pair) ([]byte, error) { return appendNumbers(dst, p[:]...), nil }

// Decode implements serde.Serde.
func (PairSerde) Decode(src []byte) (p Pair, err error) { return p, numbers(p[:], src) }

// Append implements serde.Serde.
func (DaySerde) Append(dst []byte, d Day) ([]byte, error) { return appendNumbers(dst, d[:]...), nil }

// Decode implements serde.Serde.
func (DaySerde) Decode(src []byte) (d Day, err error) { return d, numbers(d[:], src) }

func numbers(into []int64, src []byte) error {
	r := reader{rest: src}
	for i := range into {
		into[i] = r.number()
	}
	return r.end()
}
