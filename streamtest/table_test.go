package streamtest_test

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestC43_NoSpuriousTombstonesFromAFilter(t *testing.T) {
	runStepVariants(t, topologies["filter-table"], func(t *testing.T, d *streamtest.Driver) {
		for i, n := range []int64{5, 20, 3, 2} {
			d.Send(in, "k", n, at(int64(i)))
		}
		remove(d, in, "k", 4)
		remove(d, in, "j", 5)
		require.Equal(t, []string{"k=20 @1", "k deleted @2"}, plain(d.Received(out)))
	})
}

// A row's old value must not come from an aborted transaction.
func TestC45_NothingIsSubtractedTwiceAfterAFailure(t *testing.T) {
	for _, opts := range [][]streamtest.Option{nil, {streamtest.Wipe}, {streamtest.Cache(0)}, {streamtest.CommitEvery(1000)}} {
		fails := false
		top := stream.New("app")
		top.Table(in).GroupBy("by-digits", func(n int64) string {
			if fails {
				panic("injected failure")
			}
			return digits(n)
		}).Count("counts").Updates().To(out)
		d := streamtest.New(t, top, opts...)
		for round := range int64(2) {
			fails = true
			err := d.Fails(func() { d.Send(in, "k0", 5, at(round)) })
			require.ErrorContains(t, err, "injected failure")
			fails = false
			d.Crash()
			d.Advance(at(10))
			require.Equal(t, map[string]int64{"1-digits": 1}, maps.Collect(d.Store[string, int64]("counts")), "round %d", round)
		}
		require.Equal(t, []string{"1-digits=1 @0"}, plain(d.Received(out)))
	}
}

// In a table ordered by timestamp, an older record does not revive a deleted row.
func TestC35_OlderRowAfterADelete(t *testing.T) {
	joined := func(order func(numbers) numbers) func() *stream.Topology {
		return func() *stream.Topology {
			top := stream.New("app")
			order(top.Stream(in)).ToTable("left").Join(top.Table(other), pairOf).Updates().To(words)
			return top
		}
	}
	send := func(d *streamtest.Driver) {
		d.Send(other, "k", 2, at(10))
		d.Send(in, "k", 1, at(10))
		remove(d, in, "k", 20)
		d.CrashAndWipe()
		d.Send(in, "k", 3, at(15))
	}
	byTime := joined(func(s numbers) numbers { return s.Newest("times", millis(100)) })
	runStepVariants(t, byTime, func(t *testing.T, d *streamtest.Driver) {
		send(d)
		require.Equal(t, []string{"k=1+2 @10", "k deleted @20"}, pairs(d))
		require.Equal(t, map[streamtest.Drop]int64{{Operator: "times", Reason: "older"}: 1}, d.Drops())
		d.Send(in, "k", 4, at(20))
		require.Equal(t, []string{"k=4+2 @20"}, pairs(d), "for equal timestamps the last record wins")
	})
	runStepVariants(t, joined(func(s numbers) numbers { return s }), func(t *testing.T, d *streamtest.Driver) {
		send(d)
		require.Equal(t, []string{"k=1+2 @10", "k deleted @20", "k=3+2 @15"}, pairs(d), "by offset")
	})
}

// Newest discards a key's timestamp once any older record would be late.
func TestNewestExpiresTimestamps(t *testing.T) {
	top := func() *stream.Topology {
		top := stream.New("app")
		top.Stream(in).Newest("times", millis(10)).To(out)
		return top
	}
	runStepVariants(t, top, func(t *testing.T, d *streamtest.Driver) {
		d.Send(in, "k", 1, at(20))
		d.Advance(at(29))
		d.Send(in, "k", 2, at(19)) // older, but not late
		require.Equal(t, map[string]int64{"k": 20}, maps.Collect(d.Store[string, int64]("times")))
		d.Advance(at(30))
		require.Empty(t, maps.Collect(d.Store[string, int64]("times")))
		d.Send(in, "k", 3, at(19))
		d.Send(in, "k", 4, at(20))
		require.Equal(t, []string{"k=1 @20", "k=4 @20"}, plain(d.Received(out)))
		require.Equal(t, map[streamtest.Drop]int64{
			{Operator: "times", Reason: "older"}: 1, {Operator: "times", Reason: "late"}: 1,
		}, d.Drops())
	})
}

// A row that has expired by only one input's watermark still joins. Otherwise its later retraction would not match
// earlier results.
func TestExpiredRowsStayInJoinsUntilDeleted(t *testing.T) {
	top := stream.New("app")
	top.Stream(in).ToTable("left", state.TTL(millis(10))).Join(top.Table(other), pairOf).Updates().To(words)
	d := streamtest.New(t, top)
	d.Send(in, "k", 1, at(0))
	d.Send(other, "k", 2, at(0))
	d.Send(other, "x", 0, at(20)) // by this input's watermark, the left row has expired
	d.Send(other, "k", 3, at(21))
	d.Send(in, "x", 0, at(20))
	want := []string{"k=1+2 @0", "k=1+3 @21", "x=0+0 @20", "k deleted @21"}
	require.Equal(t, want, show(d.Received(words), func(k string) string { return k }))
}
