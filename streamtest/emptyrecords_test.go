package streamtest_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var (
	texts  = stream.NewTopic("texts", serde.String, serde.String)
	copies = stream.NewTopic("copies", serde.String, serde.String)
)

// bytesOf formats raw records, with "none" for a null key or value.
func bytesOf(rs []stream.Record[[]byte, []byte]) []string {
	list := []string{}
	for _, r := range rs {
		list = append(list, fmt.Sprintf("%s=%s", flow.Text(r.Key), flow.Text(r.Value)))
	}
	return list
}

// TestEmptyKeysAndValues sends empty keys and values through every kind of output. The app restarts before each record,
// so that encoding buffers are still nil.
func TestEmptyKeysAndValues(t *testing.T) {
	top := stream.New("app")
	s := top.Stream(texts, stream.OnError(stream.DeadLetter("dead")))
	s.To(copies)
	s.GroupBy("by-value", stream.Identity).Count("counts").Updates().To(out)
	s.TryMap(func(v string) (int64, error) { return 0, fmt.Errorf("no number: %q", v) }).To(in)

	d := streamtest.New(t, top, streamtest.CrashEvery(1), streamtest.Cache(0))
	for n := range 3 {
		d.Send(texts, "", "", at(int64(n)))
	}
	d.SendRecord(texts, stream.Record[string, string]{Deleted: true, Time: at(3)})
	d.SendBytes("texts", 0, nil, []byte{}, at(4))
	require.Equal(t, []string{`""=""`, `""=""`, `""=""`, `""=none`, `none=""`}, bytesOf(d.ReceivedBytes("copies")))
	require.Equal(t, []string{`""=""`, `""=""`, `""=""`, `none=""`}, bytesOf(d.ReceivedBytes("dead")))
	counts := d.Received(out)
	require.Equal(t, "=4 @4", plain(counts)[len(counts)-1])
	for _, r := range d.ReceivedBytes("app-by-value-repartition") {
		if r.Headers[0].Key == flow.CarriedHeader { // skips watermark records
			require.NotNil(t, r.Key)
		}
	}
	for drop := range d.Drops() {
		require.NotEqual(t, "null_key", drop.Reason)
	}
}
