package dataflow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func joinJob(w join.Window) *stream.Topology {
	top := stream.New("app")
	top.Stream(left).Join("pairs", top.Stream(right), w, inner).To(out)
	return top
}

// No distance, watermark or end of a bounded run makes a record expire.
func TestJoinForeverKeepsAllRecords(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		year := func(y int) time.Time { return time.Date(y, 6, 1, 0, 0, 0, 0, time.UTC) }
		d := streamtest.New(t, joinJob(join.Forever()), vary)
		d.Send(left, "k", "a", year(1971))
		d.Advance(year(9000))
		d.Send(right, "k", "x", year(9000))
		d.Send(left, "k", "b", year(1972))
		require.ElementsMatch(t, []string{"a+x", "b+x"}, d.Values(out))
		d.Finish()
		d.Restore(joinJob(join.Forever()))
		d.Send(right, "k", "y", year(1970))
		d.Send(left, "k", "c", year(2000))
		require.ElementsMatch(t, []string{"a+y", "b+y", "c+x", "c+y"}, d.Values(out))
		require.Empty(t, d.Drops())
	})
}

func TestInvalidJoinForever(t *testing.T) {
	leftJoin := stream.New("app")
	leftJoin.Stream(left).LeftJoin("pairs", leftJoin.Stream(right), join.Forever(), leftOuter).To(out)
	outerJoin := stream.New("app")
	outerJoin.Stream(left).OuterJoin("pairs", outerJoin.Stream(right), join.Forever(), fullOuter).To(out)
	for want, top := range map[string]*stream.Topology{
		"which join.Forever never does": leftJoin, "convert both streams with ToTable": outerJoin,
		"remove Grace": joinJob(join.Forever().Grace(time.Second)), "KeepTime would hold back": joinJob(join.Forever().KeepTime(join.Left)),
	} {
		_, err := top.Build(stream.Config{Brokers: []string{"unused:9092"}, StateDir: "unused"})
		require.ErrorContains(t, err, want)
	}
}
