package stored

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func payload(i int) string { return fmt.Sprintf("%0200d", i) }

func zero() int64 { return 0 }

// checksum depends on every value and on their order.
func checksum(sum int64, s string) int64 { return sum*31 + int64(crc32.ChecksumIEEE([]byte(s))) }

func valueOf(r stream.Record[string, int64]) int64 { return r.Value }

// sendPayloads sends n records of one key and time, with a restore on the way, and folds them into sum.
func sendPayloads(d *streamtest.Driver, n int, at time.Time, sum int64) int64 {
	for i := range n {
		d.Send(texts, "k", payload(i), at)
		if sum = checksum(sum, payload(i)); i == n/2 {
			d.CrashAndWipe()
		}
	}
	return sum
}

func limited(t *testing.T, top *stream.Topology, cache int64) *streamtest.Driver {
	return streamtest.New(t, top, streamtest.Partitions(1), streamtest.CommitEvery(170), streamtest.MaxMessageBytes(20_000),
		streamtest.Cache(cache))
}

func TestCumulativeRowsAreBounded(t *testing.T) {
	for _, c := range []struct {
		records     int
		cache       int64
		earlierStep bool
	}{{6000, 1 << 24, false}, {500, 0, false}, {500, 0, true}, {500, 1 << 24, true}} {
		updates := stream.NewTopic("updates", sums.Key, sums.Value)
		top := stream.New("app")
		w := window.Cumulative(time.Hour, window.Tumbling(3*time.Hour)).Grace(time.Hour)
		table := top.Stream(texts).GroupByKey().Cumulative(w).Aggregate("sum", zero, checksum)
		table.Final().MapRecord(valueOf).To(sums)
		table.Updates().MapRecord(valueOf).To(updates)
		d := limited(t, top, c.cache)
		var want []int64
		sum := int64(0)
		if c.earlierStep {
			sum = sendPayloads(d, 1, start, 0)
			want = append(want, sum)
		}
		sum = sendPayloads(d, c.records, start.Add(90*time.Minute), sum)
		for key := range d.Store[window.Key[string], int64]("sum") {
			require.Equal(t, "k", key.Key)
		}
		if c.cache == 0 { // the step becomes the first open one, and folds its buffered values with the next record
			d.Advance(start.Add(121 * time.Minute))
			sum = sendPayloads(d, 2, start.Add(90*time.Minute), sum)
		}
		d.Finish()
		require.Equal(t, append(want, sum, sum), d.Values(sums), c)
		require.Equal(t, map[string]int64{"k": sum}, d.Latest(updates), c)
	}
}

func TestSlidingRowsAreBounded(t *testing.T) {
	for _, cache := range []int64{0, 1 << 24} {
		top := stream.New("app")
		top.Stream(texts).GroupByKey().Sliding(window.Sliding(time.Minute).Grace(time.Second)).Aggregate("sum", zero, checksum).
			Final().MapRecord(valueOf).To(sums)
		d := limited(t, top, cache)
		first := sendPayloads(d, 600, start, 0)
		both := sendPayloads(d, 1, start.Add(time.Second), first)
		d.Finish()
		require.Equal(t, []int64{first, both, checksum(0, payload(0))}, d.Values(sums))
	}
}

func TestVersionedRowsAreBounded(t *testing.T) {
	const versions = 600
	second := func(i int) time.Time { return start.Add(time.Duration(i) * time.Second) }
	lookups, out := stream.NewTopic("lookups", texts.Key, texts.Value), stream.NewTopic("out", texts.Key, texts.Value)
	for _, cache := range []int64{0, 1 << 24} {
		top, disorder := stream.New("app"), stream.Watermarks(watermark.Bounded(time.Hour))
		table := top.Stream(texts, disorder).ToVersionedTable("history", time.Hour)
		top.Stream(lookups, disorder).JoinAsOf("join", table, 0, func(_, version string) string { return version }).To(out)
		d := limited(t, top, cache)
		var want []string
		for n, i := range rand.New(rand.NewPCG(1, 2)).Perm(versions) {
			d.Send(texts, "k", payload(i), second(i))
			d.Send(lookups, "k", "", second(i))
			if want = append(want, payload(n)); n == versions/2 {
				d.CrashAndWipe()
			}
		}
		d.Send(texts, "l", "other", start)
		d.Advance(second(versions))
		require.Equal(t, want, d.Values(out))

		var got []string
		for v, err := range d.App().Versions(table).Fetch(t.Context(), "k", start, second(versions)) {
			require.NoError(t, err)
			got = append(got, v.Value)
		}
		require.Equal(t, want, got)
		latest := map[string]string{}
		for r, err := range d.App().Versions(table).All(t.Context()) {
			require.NoError(t, err)
			latest[r.Key] = r.Value
		}
		require.Equal(t, map[string]string{"k": payload(versions - 1), "l": "other"}, latest)
		require.Equal(t, latest, maps.Collect(d.Store[string, string]("history")))
	}
}
