package clickstream

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"time"
)

// An Event is a serialized record of the clicks topic.
type Event struct {
	Partition int32
	Key       string
	Value     []byte
}

// pages lists the site's pages, most popular first.
var pages = []string{"home", "search", "shoes", "coats", "basket", "pay", "help", "jobs"}

// Generate deterministically generates about n clicks over six hours, partitioned by visitor. Clicks are out of order
// by less than Disorder, except for a few that arrive three hours late. About 1% are poison pills: invalid JSON or
// clicks without a page.
func Generate(seed uint64, n int, partitions int32) []Event {
	r := rand.New(rand.NewPCG(seed, 1))
	begin := time.Date(2026, 3, 2, 6, 0, 0, 0, time.UTC)
	type sent struct {
		at    time.Time
		click Click
	}
	var all []sent
	for i := 0; len(all) < n; i++ {
		visitor := fmt.Sprintf("v%d", i)
		at := begin.Add(r.N(6 * time.Hour))
		for range 1 + r.IntN(9) {
			page := pages[min(r.IntN(len(pages)), r.IntN(len(pages)))]
			all = append(all, sent{at.Add(r.N(Disorder)), Click{Visitor: visitor, Page: page, At: at}})
			at = at.Add(r.N(3 * time.Minute)).Truncate(time.Millisecond)
		}
		if r.IntN(50) == 0 {
			click := Click{Visitor: "straggler" + visitor, Page: "home", At: begin.Add(r.N(3 * time.Hour)).Truncate(time.Millisecond)}
			all = append(all, sent{click.At.Add(3 * time.Hour), click})
		}
	}
	for i := range all {
		all[i].click.At = all[i].click.At.Truncate(time.Millisecond)
	}
	slices.SortStableFunc(all, func(a, b sent) int { return a.at.Compare(b.at) })
	events := make([]Event, len(all))
	for i, s := range all {
		s.click.ID = fmt.Sprintf("c%d", i)
		poison := r.IntN(200)
		if poison == 0 {
			s.click.Page = ""
		}
		value, _ := json.Marshal(s.click) // cannot fail for this type
		if poison == 1 {
			value = value[:len(value)/2]
		}
		events[i] = Event{Partition: partitionOf(s.click.Visitor, partitions), Key: s.click.Visitor, Value: value}
	}
	return events
}

func partitionOf(visitor string, partitions int32) int32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(visitor)) // hash writes never fail
	return int32(h.Sum32() % uint32(partitions))
}
