//weir:integration
package main

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/childapp"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/streamtest"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

func TestLongestGap(t *testing.T) {
	at := func(seconds ...int) (list []time.Time) {
		for _, s := range seconds {
			list = append(list, time.Unix(int64(s), 0))
		}
		return list
	}
	for name, test := range map[string]struct {
		arrivals []time.Time
		want     int
	}{
		"none":                             {nil, 10},
		"steady":                           {at(9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21), 1},
		"in the middle":                    {at(10, 11, 15, 16, 18, 20), 4},
		"since before the event":           {at(2, 7, 13, 15, 17, 20), 6},
		"over before the event":            {at(2, 9, 12, 14, 16, 18, 20), 3},
		"not over at the end":              {at(10, 13, 25), 7},
		"longer, but long before or after": {at(0, 9, 11, 13, 15, 17, 19, 21, 40), 2},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, time.Duration(test.want)*time.Second, longestGap(test.arrivals, time.Unix(10, 0), time.Unix(20, 0)))
		})
	}
}

func TestQuantile(t *testing.T) {
	require.Zero(t, quantile(nil, 0.5))
	counts := []uint64{0, 10, 30, 40} // at most 1, 2, 4 and 8 ms
	require.InDelta(t, 3, quantile(counts, 0.5), 0.001)
	require.InDelta(t, 8, quantile(counts, 1), 0.001)
	require.Equal(t, []uint64{1, 5}, since(map[string][]uint64{"a": {1, 4}, "b": {3, 5}}, map[string][]uint64{"b": {3, 4}, "c": {7, 7}}))
}

func TestSlope(t *testing.T) {
	at := []time.Duration{0, 30 * time.Minute, time.Hour, 90 * time.Minute}
	growth, mean := slope(at, []float64{10, 11, 14, 13})
	require.InDelta(t, 2.4, growth, 0.001)
	require.InDelta(t, 12, mean, 0.001)
	growth, mean = slope(at[:1], []float64{7})
	require.Zero(t, growth)
	require.InDelta(t, 7, mean, 0.001)
}

func TestSize(t *testing.T) {
	for text, want := range map[string]int64{"45m": 45e6, "1G": 1e9, "2000": 2000} {
		got, err := parseSize(text)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, text := range []string{"", "m", "1", "1t", "-1g", "20000000000g"} {
		_, err := parseSize(text)
		require.Error(t, err, text)
	}
}

func TestMappedCounterPersists(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.processed")
	for want := range int64(3) {
		n, err := mappedCounter(path)
		require.NoError(t, err)
		require.Equal(t, want, n.Load())
		n.Add(1)
	}
}

// Each task must write to its own partition, or gaps in the output could not be attributed to a task.
func TestCountsStayInTheirPartition(t *testing.T) {
	const partitions, keys = 3, 50
	dir := filepath.Join(t.TempDir(), "a")
	top, err := prepare(childapp.Config{Dir: dir}, nil)
	require.NoError(t, err)
	kit, from, home := streamtest.New(t, top, streamtest.Partitions(partitions)), newSource(partitions, keys), map[int64]int32{}
	for range 2 * keys {
		r, err := from.Next()
		require.NoError(t, err)
		key, err := serde.Int64.Decode(r.Key)
		require.NoError(t, err)
		home[key] = r.Partition
		kit.SendBytes(r.Topic, int(r.Partition), r.Key, r.Value, r.Timestamp)
	}
	require.Len(t, home, keys)
	total := map[int64]int64{}
	for _, r := range kit.Received(counts) {
		require.Equal(t, home[r.Key], r.Origin.Partition)
		total[r.Key] = r.Value
	}
	sum := int64(0)
	for _, n := range total {
		sum += n
	}
	require.EqualValues(t, 2*keys, sum)
	processed, err := mappedCounter(dir + ".processed")
	require.NoError(t, err)
	require.EqualValues(t, 2*keys, processed.Load())
}
