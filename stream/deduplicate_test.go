package stream_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func TestBuildChecksIdempotency(t *testing.T) {
	for want, describe := range map[string]func(s stream.Stream[string, int64]){
		"deduplicate d: a TTL is not supported": func(s stream.Stream[string, int64]) {
			s.Deduplicate("d", stream.Identity, time.Second, state.TTL(time.Second)).To(totals)
		},
		"deduplicate d: invalid deduplication interval 0s: must be at least 1ms": func(s stream.Stream[string, int64]) {
			s.Deduplicate("d", stream.Identity, 0).To(totals)
		},
		"deduplicate d: the operator's output is unused": func(s stream.Stream[string, int64]) {
			_ = s.Deduplicate("d", stream.Identity, time.Second)
		},
		"deduplicate d: the key was changed by SelectKey": func(s stream.Stream[string, int64]) {
			s.SelectKey(text).Deduplicate("d", stream.Identity, time.Second).To(totals)
		},
		"deduplicate d: serde: no default for stream_test.hidden": func(s stream.Stream[string, int64]) {
			s.Deduplicate("d", func(n int64) hidden { return hidden{int(n)} }, time.Second).To(totals)
		},
		"deduplicate d: a function argument is nil": func(s stream.Stream[string, int64]) {
			s.DeduplicateRecord[string]("d", nil, time.Second).To(totals)
		},
		"latest-version v: a function argument is nil": func(s stream.Stream[string, int64]) { s.LatestVersionRecord("v", nil) },
		"latest-version v: the key was changed by SelectKey": func(s stream.Stream[string, int64]) {
			s.SelectKey(text).LatestVersion("v", stream.Identity)
		},
		"latest-version v: invalid TTL 1µs: must be at least a millisecond": func(s stream.Stream[string, int64]) {
			s.LatestVersion("v", stream.Identity, state.TTL(time.Microsecond))
		},
		"count c: window and session stores do not support a TTL": func(s stream.Stream[string, int64]) {
			s.GroupByKey().Windowed(window.Tumbling(time.Second)).Count("c", state.TTL(time.Second)).Final().SelectKeyRecord(windowText).To(totals)
		},
	} {
		t.Run(want, func(t *testing.T) {
			top := stream.New("app")
			describe(top.Stream(orders))
			require.ErrorContains(t, build(t, top), want)
		})
	}
	top := stream.New("app")
	top.Stream(orders).LatestVersion("v", stream.Identity)
	require.NoError(t, build(t, top), "either output may be left unused")
}
