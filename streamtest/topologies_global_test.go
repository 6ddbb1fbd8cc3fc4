package streamtest_test

import (
	"maps"
	"strconv"

	"github.com/weirstream/weir/stream"
)

func init() { maps.Copy(topologies, globalTopologies) }

// globalTopologies join topic in with a global table, by each value's last digit. Negative values have no lookup key.
var globalTopologies = map[string]func() *stream.Topology{
	"join-global": func() *stream.Topology {
		top := stream.New("app")
		top.Stream(in).JoinGlobal(top.GlobalTable(other), unlessNegative, func(n, row int64) string { return pairText(&n, &row) }).To(words)
		return top
	},
	"left-join-global": func() *stream.Topology { return leftJoinGlobal() },
	"left-join-global-skip": func() *stream.Topology {
		return leftJoinGlobal(stream.OnError(stream.Skip()))
	},
	"join-global-windowed": func() *stream.Topology {
		top := stream.New("app")
		rows := top.GlobalTable(other)
		top.Stream(in).JoinGlobal(rows, unlessNegative, sum).GroupBy("sums", func(n int64) string { return strconv.FormatInt(n%2, 10) }).
			Reduce("total", sum).Updates().To(out)
		return top
	},
	"join-own-global": func() *stream.Topology {
		top := stream.New("app")
		s := top.Stream(in)
		s.SelectKey(func(n int64) string { return strconv.FormatInt(n%10, 10) }).To(odd)
		s.JoinGlobal(top.GlobalTable(odd), unlessNegative, func(n, row int64) string { return pairText(&n, &row) }).To(words)
		return top
	},
}

func leftJoinGlobal(opts ...stream.SourceOption) *stream.Topology {
	top := stream.New("app")
	text := func(n int64, row *int64) string { return pairText(&n, row) }
	top.Stream(in).LeftJoinGlobal(top.GlobalTable(other, opts...), unlessNegative, text).To(words)
	return top
}

func unlessNegative(n int64) (string, bool) { return strconv.FormatInt(n%10, 10), n >= 0 }
