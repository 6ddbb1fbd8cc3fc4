package nexmark

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// withTexts appends length-prefixed strings to b.
func withTexts(b []byte, texts ...string) []byte {
	for _, t := range texts {
		b = append(append(b, byte(len(t)>>8), byte(len(t))), t...)
	}
	return b
}

func encodeOffer(o Offer) []byte {
	return withTexts(encodeInts(o.Auction, o.Bidder, o.Price, o.Time), o.Extra, o.Channel, o.URL)
}

func encodeSale(x Auction, o Offer) []byte {
	v := encodeInts(x.ID, x.Seller, x.Category, x.Initial, x.Reserve, x.Time, x.Expires)
	return append(withTexts(v, x.Item, x.Description), encodeOffer(o)...)
}

// withAuctions visits the bids, each with its auction.
func withAuctions(e Events, f func(Auction, Bid)) {
	all := map[int64]Auction{}
	_ = e.Each(Visitor{
		func(Person) error { return nil },
		func(x Auction) error { all[x.ID] = x; return nil },
		func(b Bid) error { f(all[b.Auction], b); return nil },
	})
}

type winningBid struct {
	auction Auction
	bid     Bid
}

// winners returns the highest bid placed before each auction expired. The earliest bid wins ties.
func winners(e Events) map[int64]winningBid {
	all := map[int64]winningBid{}
	withAuctions(e, func(x Auction, b Bid) {
		if old, ok := all[x.ID]; b.Time <= x.Expires && (!ok || b.Price > old.bid.Price) {
			all[x.ID] = winningBid{x, b}
		}
	})
	return all
}

func answer6(a *answers, e Events) {
	sellers := map[int64][]winningBid{}
	for _, w := range winners(e) {
		sellers[w.auction.Seller] = append(sellers[w.auction.Seller], w)
	}
	for seller, all := range sellers {
		slices.SortFunc(all, func(v, w winningBid) int { // latest expiry first
			return cmp.Or(cmp.Compare(w.auction.Expires, v.auction.Expires), cmp.Compare(w.auction.ID, v.auction.ID))
		})
		all = all[:min(10, len(all))]
		sum := int64(0)
		for _, w := range all {
			sum += w.bid.Price
		}
		a.last(encodeInts(seller), encodeInts(sum/int64(len(all))))
	}
}

func answer9(a *answers, e Events) {
	for id, w := range winners(e) {
		a.last(encodeInts(id), encodeSale(w.auction, OfferOf(w.bid)))
	}
}

func answer13(a *answers, e Events) {
	eachBid(e, func(b Bid) {
		a.each(encodeInts(b.Auction), withTexts(encodeInts(b.Auction, b.Bidder, b.Price, b.Time, 0), SideRow(b.Auction%10_000), "", "", ""))
	})
}

func answer14(a *answers, e Events) {
	eachBid(e, func(b Bid) {
		price := 0.908 * float64(b.Price)
		if price <= 1_000_000 || price >= 50_000_000 {
			return
		}
		kind := "otherTime"
		if hour := time.UnixMilli(b.Time).UTC().Hour(); hour >= 8 && hour <= 18 {
			kind = "dayTime"
		} else if hour <= 6 || hour >= 20 {
			kind = "nightTime"
		}
		number := int64(len(strings.Split(b.Extra, "c")) - 1)
		a.each(encodeInts(b.Auction), withTexts(encodeInts(b.Auction, b.Bidder, b.Price*908/1000, b.Time, number), kind, b.Extra, "", ""))
	})
}

// ranks returns the indexes of the counters that a price increments: the total and its price range.
func ranks(price int64) []int {
	switch {
	case price < 10_000:
		return []int{0, 1}
	case price < 1_000_000:
		return []int{0, 2}
	}
	return []int{0, 3}
}

func answer16(a *answers, e Events) {
	type day struct {
		bids              [4]int64
		bidders, auctions [4]map[int64]bool
		latest            int64
	}
	type channel struct {
		start int64
		name  string
	}
	days := map[channel]*day{}
	eachBid(e, func(b Bid) {
		at := channel{floor(b.Time, 60_000), OfferOf(b).Channel}
		d := days[at]
		if d == nil {
			d = &day{}
			for i := range d.bids {
				d.bidders[i], d.auctions[i] = map[int64]bool{}, map[int64]bool{}
			}
			days[at] = d
		}
		for _, i := range ranks(b.Price) {
			d.bids[i]++
			d.bidders[i][b.Bidder], d.auctions[i][b.Auction] = true, true
		}
		d.latest = floor(b.Time, 1000)
	})
	for at, d := range days {
		v := encodeInts(d.bids[:]...)
		for _, distinct := range [][4]map[int64]bool{d.bidders, d.auctions} {
			for _, ids := range distinct {
				v = append(v, encodeInts(int64(len(ids)))...)
			}
		}
		a.last(withTexts(encodeInts(at.start), at.name), append(v, encodeInts(d.latest)...))
	}
}

func answer17(a *answers, e Events) {
	prices := map[[2]int64][]int64{}
	eachBid(e, func(b Bid) {
		at := [2]int64{b.Auction, floor(b.Time, 60_000)}
		prices[at] = append(prices[at], b.Price)
	})
	for at, all := range prices {
		var bids [4]int64
		sum := int64(0)
		for _, price := range all {
			sum += price
			for _, i := range ranks(price) {
				bids[i]++
			}
		}
		a.last(encodeInts(at[0], at[1]), append(encodeInts(bids[:]...), encodeInts(slices.Min(all), slices.Max(all), sum/bids[0], sum)...))
	}
}

func answer18(a *answers, e Events) {
	eachBid(e, func(b Bid) { a.last(encodeInts(b.Bidder, b.Auction), encodeOffer(OfferOf(b))) })
}

func answer19(a *answers, e Events) {
	all := map[int64][]Bid{}
	eachBid(e, func(b Bid) { all[b.Auction] = append(all[b.Auction], b) })
	for id, bids := range all {
		slices.SortStableFunc(bids, func(b, c Bid) int { return cmp.Compare(c.Price, b.Price) })
		v := encodeInts(int64(max(0, len(bids)-10)))
		for _, b := range bids[:min(10, len(bids))] {
			v = append(v, encodeOffer(OfferOf(b))...)
		}
		a.last(encodeInts(id), v)
	}
}

func answer20(a *answers, e Events) {
	withAuctions(e, func(x Auction, b Bid) {
		if x.Category == 10 {
			a.each(encodeInts(x.ID), encodeSale(x, OfferOf(b)))
		}
	})
}

var channelID = regexp.MustCompile(`(&|^)channel_id=([^&]*)`)

func answer21(a *answers, e Events) {
	numbers := map[string]string{"Apple": "0", "Google": "1", "Facebook": "2", "Baidu": "3"}
	eachBid(e, func(b Bid) {
		o := OfferOf(b)
		number, ok := numbers[o.Channel]
		if found := channelID.FindStringSubmatch(o.URL); !ok && found != nil {
			number, ok = found[2], true
		}
		if ok {
			a.each(encodeInts(b.Auction), withTexts(encodeInts(b.Auction, b.Bidder, b.Price, 0, 0), o.Channel, number, "", ""))
		}
	})
}

func answer22(a *answers, e Events) {
	eachBid(e, func(b Bid) {
		o := OfferOf(b)
		var dirs [3]string
		if n, err := fmt.Sscanf(strings.ReplaceAll(o.URL, "/", " "), "https:  auctions.example %s %s %s", &dirs[0], &dirs[1], &dirs[2]); n < 3 {
			panic(err)
		}
		a.each(encodeInts(b.Auction), withTexts(encodeInts(b.Auction, b.Bidder, b.Price, 0, 0), o.Channel, dirs[0], dirs[1], dirs[2]))
	})
}
