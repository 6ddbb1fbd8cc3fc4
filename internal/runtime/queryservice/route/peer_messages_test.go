package route

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/window"
)

// Encoding preserves all fields, including the difference between an empty key and a nil key.
func TestMessagesRoundTrip(t *testing.T) {
	sent := request{App: "app", Partition: 7, Request: query.Request{
		Store: "counts", Kind: query.All, Key: []byte{}, To: []byte("\xff\x00"), Start: -5, End: 1 << 50, Limit: 9, Page: []byte{0},
		Stale: time.Minute, After: []query.Offset{{Topic: "in", Partition: 3, Offset: 1 << 40}},
	}}
	b, err := msgpack.Marshal(sent)
	require.NoError(t, err)
	var received request
	require.NoError(t, decode(b, &received))
	require.Equal(t, sent, received)

	a := query.Result{Next: []byte{1}, AsOf: time.UnixMicro(1_700_000_000_123_456), Watermark: -1 << 63, Rows: []query.Row{
		{Key: []byte{}, Value: []byte("v"), Time: -1}, {Key: []byte("k"), Window: window.Millis(-10, 10)},
	}}
	roundTrip := func(a query.Result, err error) (query.Result, error) {
		b, merr := msgpack.Marshal(replyOf(a, err))
		require.NoError(t, merr)
		var got reply
		require.NoError(t, decode(b, &got))
		return got.result()
	}
	got, err := roundTrip(a, nil)
	require.NoError(t, err)
	require.Equal(t, a, got)
	got, err = roundTrip(query.Result{AsOf: a.AsOf}, nil)
	require.NoError(t, err)
	require.Equal(t, query.Result{AsOf: a.AsOf}, got)
	for _, is := range errorsByCode {
		_, err = roundTrip(query.Result{}, fmt.Errorf("store counts: %w", is))
		require.ErrorIs(t, err, is)
		require.EqualError(t, err, "store counts: "+is.Error())
	}
	_, err = roundTrip(query.Result{}, errors.New("other"))
	require.EqualError(t, err, "other")
	require.Error(t, decode([]byte("<html>"), &reply{}))
}
