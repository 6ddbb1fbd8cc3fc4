package jobchanges

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var (
	bids = stream.NewTopic("bids", serde.String, serde.String)
	asks = stream.NewTopic("asks", serde.String, serde.String)
)

func pair(l, r string) string { return l + "+" + r }

func TestJoinWithExchangedInputsIsRefused(t *testing.T) {
	trades := func(joined func(b, a stream.Stream[string, string]) stream.Stream[string, string]) *stream.Topology {
		top := stream.New("app")
		joined(top.Stream(bids), top.Stream(asks)).To(output)
		return top
	}
	hour := join.Within(time.Hour)
	d := streamtest.New(t, trades(func(b, a stream.Stream[string, string]) stream.Stream[string, string] {
		return b.Join("trades", a, hour, pair)
	}))
	d.Send(bids, "tea", "bid1", time.Unix(0, 0))
	err := d.Fails(func() {
		d.Restore(trades(func(b, a stream.Stream[string, string]) stream.Stream[string, string] {
			return a.Join("trades", b, hour, func(ask, bid string) string { return pair(bid, ask) })
		}))
	})
	require.ErrorContains(t, err, "store trades: the left input is now asks but was bids")
	d.Crash()
	d.Send(bids, "tea", "bid2", time.Unix(1, 0))

	d.Restore(trades(func(b, a stream.Stream[string, string]) stream.Stream[string, string] {
		return b.Join("trades", a.Map(strings.ToUpper), hour, pair)
	}))
	d.Send(asks, "tea", "ask", time.Unix(2, 0))
	require.ElementsMatch(t, []string{"bid1+ASK", "bid2+ASK"}, d.Values(output))
}
