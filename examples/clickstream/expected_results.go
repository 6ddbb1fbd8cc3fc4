package clickstream

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"
)

// Answers holds the expected output of the job.
type Answers struct {
	Views  []PageViews // sorted by page and window start
	Visits []Visit     // sorted by visitor and first click
	Late   []string    // sorted IDs of late clicks
	Dead   int
}

// Answer computes the expected output for events as a batch, without using Weir. Whether a click is late depends only
// on earlier clicks in the same partition.
func Answer(events []Event) Answers {
	var a Answers
	newest := map[int32]time.Time{} // by partition
	views := map[PageViews]int64{}  // by page and start
	byVisitor := map[string][]time.Time{}
	for _, e := range events {
		var c Click
		if json.Unmarshal(e.Value, &c) != nil {
			a.Dead++
			continue
		}
		watermark := newest[e.Partition].Add(-Disorder)
		if c.At.After(newest[e.Partition]) {
			newest[e.Partition] = c.At
		}
		if _, err := c.Checked(); err != nil {
			a.Dead++
			continue
		}
		minute := c.At.Truncate(time.Minute)
		if minute.Add(time.Minute + Grace).After(watermark) {
			views[PageViews{Page: c.Page, Start: minute}]++
		} else {
			a.Late = append(a.Late, c.ID)
		}
		if !c.At.Add(Pause).Before(watermark) {
			byVisitor[c.Visitor] = append(byVisitor[c.Visitor], c.At)
		} else {
			a.Dead++
		}
	}
	for v, n := range views {
		v.Views = n
		a.Views = append(a.Views, v)
	}
	for visitor, times := range byVisitor {
		a.Visits = append(a.Visits, visitsOf(visitor, times)...)
	}
	a.Sort()
	return a
}

// visitsOf splits one visitor's clicks into visits at gaps longer than Pause.
func visitsOf(visitor string, times []time.Time) (list []Visit) {
	slices.SortFunc(times, time.Time.Compare)
	for _, t := range times {
		if last := len(list) - 1; last >= 0 && t.Sub(list[last].Last) <= Pause {
			list[last].Last = t
			list[last].Clicks++
			continue
		}
		list = append(list, Visit{Visitor: visitor, First: t, Last: t, Clicks: 1})
	}
	return list
}

// Sort puts the results in a canonical order for comparison.
func (a *Answers) Sort() {
	slices.SortFunc(a.Views, func(x, y PageViews) int { return cmp.Or(cmp.Compare(x.Page, y.Page), x.Start.Compare(y.Start)) })
	slices.SortFunc(a.Visits, func(x, y Visit) int { return cmp.Or(cmp.Compare(x.Visitor, y.Visitor), x.First.Compare(y.First)) })
	slices.Sort(a.Late)
}
