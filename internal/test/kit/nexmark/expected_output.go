package nexmark

import "encoding/binary"

// An Answer is the expected output of a query, computed independently of its topology. Last maps each key to its final
// value. For append-only queries, All counts each key-value pair instead. Keys and values are serialized as in the
// output topic.
type Answer struct {
	Last map[string]string
	All  map[[2]string]int
}

// Expected computes, without using Weir, the output that a Nexmark query must produce for the events e. query is a name
// such as "q5"; Expected panics if the name is unknown.
func Expected(query string, e Events) Answer {
	a := &answers{Answer: Answer{Last: map[string]string{}, All: map[[2]string]int{}}}
	compute := map[string]func(*answers, Events){
		"q0": answer0, "q1": answer1, "q2": answer2, "q3": answer3, "q4": answer4, "q5": answer5, "q6": answer6, "q7": answer7,
		"q8": answer8, "q9": answer9, "q11": answer11, "q12": answer12, "q13": answer13, "q14": answer14, "q15": answer15,
		"q16": answer16, "q17": answer17, "q18": answer18, "q19": answer19, "q20": answer20, "q21": answer21, "q22": answer22,
	}[query]
	compute(a, e)
	return a.Answer
}

type answers struct{ Answer }

func (a *answers) each(key, value []byte) { a.All[[2]string{string(key), string(value)}]++ }
func (a *answers) last(key, value []byte) { a.Last[string(key)] = string(value) }

// The encodings are reimplemented here to keep the expected results independent of the serdes.

func encodeInts(ns ...int64) (b []byte) {
	for _, n := range ns {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return b
}

func encodeBid(b Bid, price int64) []byte {
	v := encodeInts(b.Auction, b.Bidder, price, b.Time)
	return append(append(v, byte(len(b.Extra)>>8), byte(len(b.Extra))), b.Extra...)
}

func eachBid(e Events, f func(Bid)) {
	_ = e.Each(Visitor{
		func(Person) error { return nil }, func(Auction) error { return nil }, func(b Bid) error { f(b); return nil },
	})
}

func answer0(a *answers, e Events) {
	eachBid(e, func(b Bid) { a.each(encodeInts(b.Auction), encodeBid(b, b.Price)) })
}

func answer1(a *answers, e Events) {
	eachBid(e, func(b Bid) { a.each(encodeInts(b.Auction), encodeBid(b, b.Price*908/1000)) })
}

func answer2(a *answers, e Events) {
	eachBid(e, func(b Bid) {
		if b.Auction%123 == 0 {
			a.each(encodeInts(b.Auction), encodeInts(b.Price))
		}
	})
}

func answer3(a *answers, e Events) {
	personsByID := map[int64]Person{}
	_ = e.Each(Visitor{
		func(p Person) error { personsByID[p.ID] = p; return nil },
		func(x Auction) error {
			p := personsByID[x.Seller] // sellers register before their auctions
			if s := p.State; x.Category == 10 && (s == "OR" || s == "ID" || s == "CA") {
				a.last(encodeInts(x.ID), []byte(p.Name+","+p.City+","+s))
			}
			return nil
		},
		func(Bid) error { return nil },
	})
}

func answer4(a *answers, e Events) {
	auctions, highest := map[int64]Auction{}, map[int64]int64{}
	_ = e.Each(Visitor{
		func(Person) error { return nil },
		func(x Auction) error { auctions[x.ID] = x; return nil },
		func(b Bid) error {
			if b.Time <= auctions[b.Auction].Expires {
				highest[b.Auction] = max(highest[b.Auction], b.Price)
			}
			return nil
		},
	})
	sum, n := map[int64]int64{}, map[int64]int64{}
	for id, price := range highest {
		sum[auctions[id].Category] += price
		n[auctions[id].Category]++
	}
	for c := range sum {
		a.last(encodeInts(c), encodeInts(sum[c]/n[c]))
	}
}

// floor is the greatest multiple of size that is not above ms.
func floor(ms, size int64) int64 { return ms - ms%size }

func answer5(a *answers, e Events) {
	counts := map[[2]int64]int64{} // by window and auction
	eachBid(e, func(b Bid) {
		for start := floor(b.Time, 2000); start > b.Time-10_000; start -= 2000 {
			counts[[2]int64{start, b.Auction}]++
		}
	})
	best := map[int64][2]int64{}
	for at, n := range counts {
		old, ok := best[at[0]]
		if !ok || n > old[1] || n == old[1] && at[1] < old[0] {
			best[at[0]] = [2]int64{at[1], n}
		}
	}
	for start, p := range best {
		a.last(encodeInts(start), encodeInts(p[0], p[1]))
	}
}

func answer7(a *answers, e Events) {
	best := map[int64][2]int64{}
	eachBid(e, func(b Bid) {
		start := floor(b.Time, 10_000)
		old, ok := best[start]
		if !ok || b.Price > old[1] || b.Price == old[1] && b.Bidder < old[0] {
			best[start] = [2]int64{b.Bidder, b.Price}
		}
	})
	for start, p := range best {
		a.last(encodeInts(start), encodeInts(p[0], p[1]))
	}
}

func answer8(a *answers, e Events) {
	registered := map[int64]int64{}
	_ = e.Each(Visitor{
		func(p Person) error { registered[p.ID] = p.Time; return nil },
		func(x Auction) error {
			if at, ok := registered[x.Seller]; ok && x.Time <= at+10_000 { // an auction never precedes its seller's registration
				a.each(encodeInts(x.Seller), encodeInts(x.ID))
			}
			return nil
		},
		func(Bid) error { return nil },
	})
}

func answer11(a *answers, e Events) {
	type session struct{ first, last, n int64 }
	open := map[int64]session{}
	end := func(bidder int64, s session) {
		a.each(encodeInts(bidder, s.last, s.first), encodeInts(s.n))
	}
	eachBid(e, func(b Bid) {
		s, ok := open[b.Bidder]
		if ok && b.Time > s.last+10_000 {
			end(b.Bidder, s)
			ok = false
		}
		if !ok {
			s = session{first: b.Time}
		}
		s.last = b.Time
		s.n++
		open[b.Bidder] = s
	})
	for bidder, s := range open {
		end(bidder, s)
	}
}

func answer12(a *answers, e Events) {
	counts := map[[2]int64]int64{}
	eachBid(e, func(b Bid) { counts[[2]int64{b.Bidder, floor(b.Time, 10_000)}]++ })
	for at, n := range counts {
		a.last(encodeInts(at[0], at[1]), encodeInts(n))
	}
}

func answer15(a *answers, e Events) {
	type member struct {
		counter int
		id      int64
	}
	days, seen := map[int64][]int64{}, map[int64]map[member]bool{}
	eachBid(e, func(b Bid) {
		start := floor(b.Time, 60_000)
		if days[start] == nil {
			days[start], seen[start] = make([]int64, 12), map[member]bool{}
		}
		for _, i := range ranks(b.Price) {
			days[start][i]++
			seen[start][member{4 + i, b.Bidder}], seen[start][member{8 + i, b.Auction}] = true, true
		}
	})
	for start, counts := range days {
		for m := range seen[start] {
			counts[m.counter]++
		}
		a.last(encodeInts(start), encodeInts(counts...))
	}
}
