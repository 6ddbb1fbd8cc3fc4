package nexmark

import (
	"strings"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A Row is the output record of Nexmark queries 13, 14, 21 and 22: a bid plus the columns that the query computes from
// it. Fields that a query does not compute are zero.
type Row struct {
	Auction, Bidder, Price, Time, Count int64
	Texts                               [4]string
}

// RowSerde serializes a [Row], the output record of Nexmark queries 13, 14, 21 and 22, as big-endian integers and
// length-prefixed strings.
type RowSerde struct{}

// Append implements serde.Serde.
func (RowSerde) Append(dst []byte, w Row) ([]byte, error) {
	return appendTexts(appendNumbers(dst, w.Auction, w.Bidder, w.Price, w.Time, w.Count), w.Texts[:]...), nil
}

// Decode implements serde.Serde.
func (RowSerde) Decode(src []byte) (w Row, err error) {
	r := reader{rest: src}
	w.Auction, w.Bidder, w.Price, w.Time, w.Count = r.number(), r.number(), r.number(), r.number(), r.number()
	for i := range w.Texts {
		w.Texts[i] = r.text()
	}
	return w, r.end()
}

// q13 joins bids with the side input. Texts[0] is the side input's value.
func q13(top *stream.Topology, t *topics) {
	side := top.GlobalTable(input(t, "side", sideSerde{}))
	bidsOf(top, t).
		JoinGlobal(side, func(b Bid) int64 { return b.Auction % SideRows }, func(b Bid, found Side) Row {
			return Row{Auction: b.Auction, Bidder: b.Bidder, Price: b.Price, Time: b.Time, Texts: [4]string{found.Label}}
		}).
		To(output(t, serde.Int64, RowSerde{}))
}

// q14 filters bids by price. Texts holds the time of day and Extra, and Count is the number of "c" characters in Extra.
func q14(top *stream.Topology, t *topics) {
	const least, most = 1_000_000 * 1000, 50_000_000 * 1000
	bidsOf(top, t).
		Filter(func(b Bid) bool { return b.Price*euros > least && b.Price*euros < most }).
		Map(func(b Bid) Row {
			return Row{
				Auction: b.Auction, Bidder: b.Bidder, Price: b.Price * euros / 1000, Time: b.Time,
				Count: int64(strings.Count(b.Extra, "c")), Texts: [4]string{timeOfDay(b.Time), b.Extra},
			}
		}).
		To(output(t, serde.Int64, RowSerde{}))
}

func timeOfDay(ms int64) string {
	switch hour := ms / time.Hour.Milliseconds() % 24; {
	case hour >= 8 && hour <= 18:
		return "dayTime"
	case hour <= 6 || hour >= 20:
		return "nightTime"
	}
	return "otherTime"
}

// q21 outputs each bid's channel and channel ID in Texts. It drops bids without a channel ID.
func q21(top *stream.Topology, t *topics) {
	offersOf(top, t).
		Filter(func(o Offer) bool { _, ok := channelNumber(o); return ok }).
		Map(func(o Offer) Row {
			number, _ := channelNumber(o)
			return Row{Auction: o.Auction, Bidder: o.Bidder, Price: o.Price, Texts: [4]string{o.Channel, number}}
		}).
		To(output(t, serde.Int64, RowSerde{}))
}

// channelNumber returns the fixed ID of a popular channel, or the channel_id parameter of the URL.
func channelNumber(o Offer) (number string, ok bool) {
	switch strings.ToLower(o.Channel) {
	case "apple":
		return "0", true
	case "google":
		return "1", true
	case "facebook":
		return "2", true
	case "baidu":
		return "3", true
	}
	for part := range strings.SplitSeq(o.URL, "&") {
		if number, ok = strings.CutPrefix(part, "channel_id="); ok {
			return number, true
		}
	}
	return "", false
}

// q22 outputs each bid's channel and three URL directories in Texts.
func q22(top *stream.Topology, t *topics) {
	offersOf(top, t).
		Map(func(o Offer) Row {
			w := Row{Auction: o.Auction, Bidder: o.Bidder, Price: o.Price, Texts: [4]string{o.Channel}}
			const host = 2 // index of the host in the split URL
			i := -host
			for part := range strings.SplitSeq(o.URL, "/") {
				if i > 0 && i < len(w.Texts) {
					w.Texts[i] = part
				}
				i++
			}
			return w
		}).
		To(output(t, serde.Int64, RowSerde{}))
}
