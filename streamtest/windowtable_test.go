package streamtest_test

import (
	"encoding/hex"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// A Kafka Streams window store changelog can be read as a table, with its row timestamps preserved.
func TestChangelogOfKafkaStreams(t *testing.T) {
	text, err := os.ReadFile("../serde/testdata/kafka-stores.txt")
	require.NoError(t, err)
	counts := stream.NewTopic("app-windows-changelog", serde.StoreWindowed(serde.String, 10*time.Millisecond), serde.Int64).
		PlacedBy(stream.InnerKey)
	top := stream.New("app")
	top.Use(windowed.Key)
	top.Table(counts).Updates().To(windowRows)
	d := streamtest.New(t, top, streamtest.CrashEvery(1))
	for _, line := range strings.Split(string(text), "\n") {
		if cols := strings.Split(line, "\t"); cols[0] == "windows" {
			key, err := hex.DecodeString(cols[6])
			require.NoError(t, err)
			value, err := hex.DecodeString(cols[7])
			require.NoError(t, err)
			ms, err := strconv.ParseInt(cols[5], 10, 64)
			require.NoError(t, err)
			d.SendBytes(counts.Name, 0, key, value, at(ms))
		}
	}
	got := map[string]string{}
	for _, r := range d.Received(windowRows) {
		got[windowText(r.Key)] = line("", r.Value, r.Deleted, r.Time)
	}
	require.Equal(t, map[string]string{"a[0,10)": "=4 @9", "b[10,20)": "=1 @12", "[10,20)": "=1 @13", "café[20,30)": "=1 @25"}, got)
}

func TestWindowsOfAKeyShareAPartition(t *testing.T) {
	d := streamtest.New(t, topologies["windowed-table-join"](), streamtest.Partitions(7))
	for i := range int64(40) {
		d.Send(in, string(rune('a'+i%20)), 1, at(i))
		d.Send(other, string(rune('a'+i%20)), 1, at(i))
	}
	partitions := map[string]int32{}
	rs := d.Received(windowWords)
	require.NotEmpty(t, rs)
	for _, r := range rs {
		at, known := partitions[r.Key.Key]
		require.True(t, !known || at == r.Origin.Partition, "%v", r.Key)
		partitions[r.Key.Key] = r.Origin.Partition
	}
	require.Len(t, partitions, 20)
}
