package main

import (
	"maps"
	"math/bits"
	"slices"
	"strings"
)

// A way is a set of kinds, by their bits, in which two outputs differ.
type way int

// What kinds do not explain is of three sorts.
const (
	fewer   way = 1 << 10 // Weir puts out less, and nothing else
	more    way = 1 << 11 // Weir puts out more, and nothing else
	content way = 1 << 12
)

// A kind is one thing in which outputs may differ, and what makes them equal again. They are applied in this order.
type kind struct {
	name string
	even func([]Record) []Record
}

var kinds = []kind{
	{"between", lastOfAll},  // what a key's rows were before the last: only where nothing else explains it
	{"empty", withoutEmpty}, // a group without rows: its aggregate is empty there, and gone here
	{"last", lastOfStep},    // of several updates of a key that follow from one input, the last
	{"same", changes},       // updates that change nothing, and tombstones of what was never there
	{"time", func(rs []Record) []Record { // the records' timestamps
		for i := range rs {
			rs[i].Ts = 0
		}
		return rs
	}},
	{"step", func(rs []Record) []Record { // after which input it left
		for i := range rs {
			rs[i].Step = 0
		}
		return rs
	}},
	{"order", func(rs []Record) []Record { // of what follows from one input
		slices.SortStableFunc(rs, func(a, b Record) int {
			if a.Step != b.Step {
				return a.Step - b.Step
			}
			return strings.Compare(a.String(), b.String())
		})
		return rs
	}},
}

func withoutEmpty(rs []Record) []Record {
	for i, r := range rs {
		if r.Value != nil && *r.Value == "0" {
			rs[i].Value = nil
		}
	}
	return rs
}

func lastOfAll(rs []Record) []Record {
	last := map[string]Record{}
	for _, r := range rs {
		last[r.place()] = Record{Topic: r.Topic, Key: r.Key, Value: r.Value}
	}
	var kept []Record
	for _, place := range slices.Sorted(maps.Keys(last)) {
		kept = append(kept, last[place])
	}
	return kept
}

func lastOfStep(rs []Record) []Record {
	type place struct {
		step int
		at   string
	}
	last := map[place]int{}
	for i, r := range rs {
		last[place{r.Step, r.place()}] = i
	}
	var kept []Record
	for i, r := range rs {
		if last[place{r.Step, r.place()}] == i {
			kept = append(kept, r)
		}
	}
	return kept
}

func changes(rs []Record) []Record {
	last := map[string]string{}
	return slices.DeleteFunc(rs, func(r Record) bool {
		before, ok := last[r.place()]
		last[r.place()] = written(r.Value)
		return ok && before == written(r.Value) || !ok && r.Value == nil
	})
}

func equal(a, b []Record, w way) bool {
	a, b = slices.Clone(a), slices.Clone(b)
	for i, k := range kinds {
		if w&(1<<i) != 0 {
			a, b = k.even(a), k.even(b)
		}
	}
	return slices.EqualFunc(a, b, func(a, b Record) bool { return a.Step == b.Step && a.String() == b.String() })
}

// classify returns the smallest set of kinds that explains how Kafka Streams' answer a and Weir's answer b differ.
func classify(a, b Answer) way {
	if a.Error != "" || b.Error != "" {
		return content
	}
	const between = 1 // alone: it hides all that the others do
	for size := range len(kinds) {
		for w := way(1<<len(kinds) - 1); w >= 0; w-- { // what comes late in kinds hides the least
			if w&between == 0 && bits.OnesCount(uint(w)) == size && equal(a.Out, b.Out, w) {
				return w
			}
		}
	}
	switch {
	case part(b.Out, a.Out):
		return fewer
	case part(a.Out, b.Out):
		return more
	case equal(a.Out, b.Out, between):
		return between
	}
	return content
}

// part reports whether all of some is in all, after whichever inputs and with whichever times.
func part(some, all []Record) bool {
	left := map[string]int{}
	for _, r := range all {
		left[r.place()+"="+written(r.Value)]++
	}
	for _, r := range some {
		l := r.place() + "=" + written(r.Value)
		if left[l]--; left[l] < 0 {
			return false
		}
	}
	return true
}

// names returns the kinds of a way by name; none if outputs are equal.
func (w way) names() (names []string) {
	for i, k := range kinds {
		if w&(1<<i) != 0 {
			names = append(names, k.name)
		}
	}
	for _, sort := range []struct {
		way
		name string
	}{{fewer, "fewer"}, {more, "more"}, {content, "CONTENT"}} {
		if w&sort.way != 0 {
			names = append(names, sort.name)
		}
	}
	return names
}

func (w way) String() string {
	if w == 0 {
		return "equal"
	}
	return strings.Join(w.names(), "+")
}
