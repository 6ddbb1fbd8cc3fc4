package streamtest_test

import (
	"fmt"
	"maps"
	"strconv"

	"github.com/weirstream/weir/stream"
)

func init() { maps.Copy(topologies, recordTopologies) }

// recordTopologies use the operator variants whose functions receive the whole record.
var recordTopologies = map[string]func() *stream.Topology{
	"group-by-record": of(func(s numbers) {
		s.GroupByRecord("by-header", headerAndSecond).Reduce("sums", sum).Updates().To(out)
	}),
	"filter-record-table": ofTable(func(t numberTable) {
		t.FilterRecord(func(r number) bool { return r.Key != "x" && r.Time.UnixMilli()%10 < 5 && r.Headers.Get("h") == nil }).Updates().To(out)
	}),
	"group-by-record-table": ofTable(func(t numberTable) {
		t.GroupByRecord("by-header", headerAndSecond).Reduce("sums", sum, minus).Updates().To(out)
	}),
	"join-global-record": func() *stream.Topology {
		top := stream.New("app")
		top.Stream(in).JoinGlobalRecord(top.GlobalTable(other), refOf, func(r number, row int64) string {
			return withRow(r, &row)
		}).To(words)
		return top
	},
	"left-join-global-record": func() *stream.Topology {
		top := stream.New("app")
		top.Stream(in).LeftJoinGlobalRecord(top.GlobalTable(other), refOrNone, withRow).To(words)
		return top
	},
	"join-foreign-record": joiningTables(func(l, r numberTable) stream.Table[string, string] {
		return l.JoinForeignRecord("joined", r, refOf, func(r number, row int64) string { return withRow(r, &row) })
	}),
	"left-join-foreign-record": joiningTables(func(l, r numberTable) stream.Table[string, string] {
		return l.LeftJoinForeignRecord("joined", r, refOrNone, withRow)
	}),
}

// headerAndSecond derives a key from a record's key, header and timestamp.
func headerAndSecond(r number) string {
	return fmt.Sprintf("%s%s%d", r.Key, r.Headers.Get("h"), r.Time.UnixMilli()/10)
}

// refOf returns the lookup key in the header "ref".
func refOf(r number) string { return string(r.Headers.Get("ref")) }

func refOrNone(r number) (string, bool) { return refOf(r), refOf(r) != "" }

// withRow formats a record and its matching row.
func withRow(r number, row *int64) string {
	text := "-"
	if row != nil {
		text = strconv.FormatInt(*row, 10)
	}
	return fmt.Sprintf("%s/%d/%d+%s", r.Key, r.Value, r.Time.UnixMilli(), text)
}
