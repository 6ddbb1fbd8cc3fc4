package streamtest_test

import (
	"fmt"
	"maps"
	"strings"

	"github.com/weirstream/weir/stream"
)

func init() { maps.Copy(topologies, tableTopologies) }

// numberTable is a table of int64 values.
type numberTable = stream.Table[string, int64]

// tableTopologies read the topics in and other as tables.
var tableTopologies = map[string]func() *stream.Topology{
	"table":          ofTable(func(t numberTable) { t.Updates().To(out) }),
	"every":          ofTable(func(t numberTable) { t.Updates(stream.Every("slow", millis(10))).To(out) }),
	"filter-table":   ofTable(func(t numberTable) { t.Filter(above10).Updates().To(out) }),
	"map-table":      ofTable(func(t numberTable) { t.Map(stars).Updates().To(words) }),
	"map-table-even": ofTable(func(t numberTable) { t.Map(func(n int64) int64 { return n / 10 }).Updates().To(out) }),
	"map-record-table": ofTable(func(t numberTable) {
		t.MapRecord(func(r number) int64 { return r.Value*1000 + r.Time.UnixMilli() + int64(len(r.Headers.Get("h"))) }).
			Filter(above10).Updates().To(out)
	}),
	"table-skip": func() *stream.Topology {
		top := stream.New("app")
		top.Table(in, stream.OnError(stream.Skip())).Map(reciprocal).Updates().To(out)
		return top
	},
	"join-table":      lookingUp(func(s numbers, t numberTable) { s.JoinTable(t, pairOf).To(words) }),
	"left-join-table": lookingUp(func(s numbers, t numberTable) { s.LeftJoinTable(t, leftOf).To(words) }),
	"join-filtered-table": lookingUp(func(s numbers, t numberTable) {
		s.LeftJoinTable(t.Filter(above10).Map(func(n int64) int64 { return -n }), leftOf).To(words)
	}),
	"join-table-skip": lookingUp(func(s numbers, t numberTable) {
		s.OnError(stream.Skip()).JoinTable(t, func(_, n int64) int64 { return reciprocal(n) }).To(out)
	}),
	"join-tables":       joiningTables(func(l, r numberTable) stream.Table[string, string] { return l.Join(r, pairOf) }),
	"left-join-tables":  joiningTables(func(l, r numberTable) stream.Table[string, string] { return l.LeftJoin(r, leftOf) }),
	"outer-join-tables": joiningTables(func(l, r numberTable) stream.Table[string, string] { return l.OuterJoin(r, pairText) }),
	"join-joined-tables": func() *stream.Topology {
		top := stream.New("app")
		sums := top.Table(in).OuterJoin(top.Table(other).Filter(above10), sumOf)
		top.Stream(odd).LeftJoinTable(sums, leftOf).To(words)
		sums.Filter(above10).Updates().To(out)
		return top
	},
	"count-table": ofTable(func(t numberTable) { t.GroupBy("by-digits", digits).Count("counts").Updates().To(out) }),
	"reduce-table": ofTable(func(t numberTable) {
		t.GroupBy("by-digits", digits).Reduce("sums", sum, minus).Updates().To(out)
	}),
	"aggregate-table": ofTable(func(t numberTable) {
		t.GroupBy("by-digits", digits).Aggregate("log", func() []int64 { return nil }, logged(1), logged(-1)).
			Map(func(ns []int64) string { return strings.ReplaceAll(fmt.Sprint(ns), " ", ",") }).Updates().To(words)
	}),
	"count-of-counts": ofTable(func(t numberTable) {
		t.GroupBy("by-digits", digits).Count("counts").GroupBy("by-count", digits).Count("counts-of-counts").Updates().To(out)
	}),
	"join-counts": func() *stream.Topology {
		top := stream.New("app")
		counts := top.Stream(other).GroupByKey().Count("counts")
		top.Stream(in).LeftJoinTable(counts, leftOf).To(words)
		return top
	},
}

// joiningTables returns a topology that emits the updates of a join of the tables in and other.
func joiningTables(join func(l, r numberTable) stream.Table[string, string]) func() *stream.Topology {
	return func() *stream.Topology {
		top := stream.New("app")
		join(top.Table(in), top.Table(other)).Updates().To(words)
		return top
	}
}

func sumOf(a, b *int64) int64 {
	n := int64(0)
	for _, p := range []*int64{a, b} {
		if p != nil {
			n += *p
		}
	}
	return n
}

func minus(a, n int64) int64 { return a - n }

// logged returns an aggregator that appends each value, multiplied by sign.
func logged(sign int64) func([]int64, int64) []int64 {
	return func(ns []int64, n int64) []int64 { return append(ns, sign*n) }
}

func above10(n int64) bool { return n > 10 }

func stars(n int64) string { return strings.Repeat("*", int(n)) }

func pairOf(a, b int64) string { return pairText(&a, &b) }

func leftOf(a int64, b *int64) string { return pairText(&a, b) }

// ofTable returns a topology that applies build to the table of topic in.
func ofTable(build func(t numberTable)) func() *stream.Topology {
	return func() *stream.Topology {
		top := stream.New("app")
		build(top.Table(in))
		return top
	}
}

// lookingUp returns a topology that applies build to the stream in and the table other.
func lookingUp(build func(s numbers, t numberTable)) func() *stream.Topology {
	return func() *stream.Topology {
		top := stream.New("app")
		build(top.Stream(in), top.Table(other))
		return top
	}
}
