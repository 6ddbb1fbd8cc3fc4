package streamtest_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestDeduplicationByHeader(t *testing.T) {
	type texts = stream.Stream[string, string]
	events, kept := stream.NewTopic("events", serde.String, serde.String), stream.NewTopic("kept", serde.String, serde.String)
	number := func(r stream.Record[string, string]) (int64, error) {
		return strconv.ParseInt(string(r.Headers.Get("n")), 10, 64)
	}
	for name, c := range map[string]struct {
		filter func(texts) texts
		want   []string
	}{
		"DeduplicateRecord": {
			func(s texts) texts { return s.DeduplicateRecord("seen", number, time.Hour) }, []string{"first", "tombstone", "older", "last"},
		},
		"LatestVersionRecord": {
			func(s texts) texts {
				newer, _ := s.LatestVersionRecord("versions", number)
				return newer
			}, []string{"first", "tombstone", "last"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
				top := stream.New("app")
				c.filter(top.Stream(events, stream.OnError(stream.DeadLetter("dead")))).To(kept)
				d := streamtest.New(t, top, vary)
				for _, e := range [][2]string{
					{"1", "first"}, {"1", "repeated"}, {"3", ""}, {"2", "older"}, {"x", "malformed"}, {"4", "last"}, {"3", ""},
				} {
					d.SendRecord(events, stream.Record[string, string]{
						Key: "k", Value: e[1], Deleted: e[1] == "", Time: time.UnixMilli(1), Headers: stream.Headers{{Key: "n", Value: []byte(e[0])}},
					})
				}
				d.Finish()
				var got []string
				for _, r := range d.Received(kept) {
					if r.Deleted {
						r.Value = "tombstone"
					}
					got = append(got, r.Value)
				}
				require.Equal(t, c.want, got)
				letters := d.ReceivedBytes("dead")
				require.Len(t, letters, 1)
				require.Equal(t, "malformed", string(letters[0].Value))
			})
		})
	}
}
