package main

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/test/kit/nexmark"
)

// A pair is a key and a value in the binary form of nexmark.Expected.
type pair = [2]string

func appendInt(dst []byte, n int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(n)) }

func appendText(dst []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(s))), s...)
}

func encode(numbers []int64, texts ...string) string {
	var out []byte
	for _, n := range numbers {
		out = appendInt(out, n)
	}
	for _, s := range texts {
		out = appendText(out, s)
	}
	return string(out)
}

// expectedOfDSL counts the results of a query in package nexmark, and reports whether they are the last values of their keys.
func expectedOfDSL(name string, events nexmark.Events) (want map[pair]int, upserts bool) {
	answer := nexmark.Expected(name, events)
	for key, value := range answer.Last {
		answer.All[pair{key, value}]++
	}
	return answer.All, len(answer.Last) > 0
}

// ownResults computes the rows of one auction's bids for the queries that package nexmark lacks, or emits in another form.
var ownResults = map[string]func(s *site, bids []nexmark.Bid, want map[pair]int){
	"q10": func(_ *site, bids []nexmark.Bid, want map[pair]int) {
		for _, b := range bids {
			at := time.UnixMilli(b.Time).UTC()
			row := encode([]int64{b.Bidder, b.Price, b.Time}, b.Extra, at.Format(time.DateOnly), at.Format("15:04"))
			want[pair{encode([]int64{b.Auction}), row}]++
		}
	},
	"q19": func(_ *site, bids []nexmark.Bid, want map[pair]int) {
		slices.SortStableFunc(bids, func(a, b nexmark.Bid) int { return cmp.Compare(b.Price, a.Price) })
		for i, b := range bids[:min(10, len(bids))] {
			o := nexmark.OfferOf(b)
			want[pair{encode([]int64{b.Auction, int64(i + 1)}), encode([]int64{b.Bidder, b.Price, b.Time}, b.Extra, o.Channel, o.URL)}]++
		}
	},
	"q23": func(s *site, bids []nexmark.Bid, want map[pair]int) {
		for _, b := range bids {
			for _, id := range s.selling[b.Bidder] {
				want[pair{encode([]int64{b.Auction}), encode([]int64{b.Bidder, b.Price, b.Time, id}, s.names[b.Bidder])}]++
			}
		}
	},
}

// site holds the name and the auctions of each person.
type site struct {
	names   map[int64]string
	selling map[int64][]int64
}

// expectedOfSQL counts the rows of a query's final result, without using any engine.
func expectedOfSQL(q query, events nexmark.Events) map[pair]int {
	if ownResults[q.name] == nil {
		want, _ := expectedOfDSL(q.baseName(), events)
		return want
	}
	s, bids, want := &site{map[int64]string{}, map[int64][]int64{}}, map[int64][]nexmark.Bid{}, map[pair]int{}
	_ = events.Each(nexmark.Visitor{ // these functions return no error
		Person:  func(p nexmark.Person) error { s.names[p.ID] = p.Name; return nil },
		Auction: func(a nexmark.Auction) error { s.selling[a.Seller] = append(s.selling[a.Seller], a.ID); return nil },
		Bid:     func(b nexmark.Bid) error { bids[b.Auction] = append(bids[b.Auction], b); return nil },
	})
	for _, ofAuction := range bids {
		ownResults[q.name](s, ofAuction, want)
	}
	return want
}
