package streamtest_test

import (
	"maps"
	"strconv"

	"github.com/weirstream/weir/stream"
)

func init() { maps.Copy(topologies, foreignTopologies) }

// foreignTopologies join the topics in and other. The foreign key is a value's last digit; 9 means none.
var foreignTopologies = map[string]func() *stream.Topology{
	"join-foreign": joiningTables(func(l, r numberTable) stream.Table[string, string] {
		return l.JoinForeign("joined", r, lastDigit, pairOf)
	}),
	"left-join-foreign": joiningTables(func(l, r numberTable) stream.Table[string, string] {
		return l.LeftJoinForeign("joined", r, lastDigit, leftOf)
	}),
	"refer": joiningTables(func(l, r numberTable) stream.Table[string, string] {
		return l.JoinForeign("joined", r, letter, pairOf)
	}),
	"refer-left": joiningTables(func(l, r numberTable) stream.Table[string, string] {
		return l.LeftJoinForeign("joined", r, letter, leftOf)
	}),
	"join-foreign-skip": func() *stream.Topology {
		top := stream.New("app")
		l := top.Table(in, stream.OnError(stream.Skip()))
		l.JoinForeign("joined", top.Table(other, stream.OnError(stream.Skip())), func(n int64) string {
			if n < 0 {
				panic("asked to")
			}
			return strconv.FormatInt(n%10, 10)
		}, func(n, row int64) int64 { return n / row }).Updates().To(out)
		return top
	},
	"count-foreign": func() *stream.Topology {
		top := stream.New("app")
		l := top.Table(in)
		sums := l.LeftJoinForeign("joined", top.Table(other), lastDigit, func(n int64, row *int64) int64 { return sumOf(&n, row) })
		sums.GroupBy("by-digits", digits).Reduce("sums", sum, minus).Updates().To(out)
		return top
	},
	"join-foreign-itself": ofTable(func(t numberTable) {
		bosses := t.Updates().Repartition("copied").ToTable("bosses")
		t.LeftJoinForeign("joined", bosses, lastDigit, leftOf).Updates().To(words)
	}),
}

func lastDigit(n int64) (string, bool) { return strconv.FormatInt(n%10, 10), n%10 != 9 }

// letter is a foreign key for random cases: one of a few letters, or none.
func letter(n int64) (string, bool) { return aKey(int(n % 5 % 4)), n%5 < 4 }
