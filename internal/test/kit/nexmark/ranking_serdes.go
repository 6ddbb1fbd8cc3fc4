package nexmark

import "github.com/weirstream/weir/aggregate"

// Sold is the outcome of an auction: its ID, seller ID, closing time and highest bid price.
type Sold struct{ Auction, Seller, Closes, Price int64 }

// SoldSerde serializes an auction outcome ([Sold]) as four big-endian int64 values, in field order.
type SoldSerde struct{}

// LastSoldSerde serializes a seller's most recent auction outcomes as consecutive 32-byte [SoldSerde] values. Empty
// input decodes to an empty slice.
type LastSoldSerde struct{}

// Append implements serde.Serde.
func (SoldSerde) Append(dst []byte, s Sold) ([]byte, error) {
	return appendNumbers(dst, s.Auction, s.Seller, s.Closes, s.Price), nil
}

// Decode implements serde.Serde.
func (SoldSerde) Decode(src []byte) (s Sold, err error) {
	r := reader{rest: src}
	s = r.sold()
	return s, r.end()
}

func (r *reader) sold() Sold { return Sold{r.number(), r.number(), r.number(), r.number()} }

// Append implements serde.Serde.
func (LastSoldSerde) Append(dst []byte, all []Sold) ([]byte, error) {
	for _, s := range all {
		dst = appendNumbers(dst, s.Auction, s.Seller, s.Closes, s.Price)
	}
	return dst, nil
}

// Decode implements serde.Serde.
func (LastSoldSerde) Decode(src []byte) ([]Sold, error) {
	all := make([]Sold, 0, recentAuctions+1)
	r := reader{rest: src}
	for len(r.rest) > 0 && !r.short {
		all = append(all, r.sold())
	}
	return all, r.end()
}

// Highest holds the top bids of one auction, ranked by price.
type Highest = aggregate.Ranking[Offer, int64]

// HighestSerde serializes a [Highest], the top bids of an auction. It writes the number of bids that fell out of the ranking,
// followed by the ranked bids.
type HighestSerde struct{}

// Append implements serde.Serde.
func (HighestSerde) Append(dst []byte, h Highest) ([]byte, error) {
	dst = appendNumbers(dst, h.Dropped)
	for _, p := range h.Places {
		dst = appendOffer(dst, p.Value)
	}
	return dst, nil
}

// Decode implements serde.Serde.
func (HighestSerde) Decode(src []byte) (h Highest, err error) {
	r := reader{rest: src}
	h.Dropped = r.number()
	h.Places = make([]aggregate.Place[Offer, int64], 0, topBids)
	for len(r.rest) > 0 && !r.short {
		o := r.offer()
		h.Places = append(h.Places, aggregate.Place[Offer, int64]{Value: o, Score: o.Price})
	}
	return h, r.end()
}
