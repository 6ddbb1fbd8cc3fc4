package streamtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// Empty results would compare equal without proving anything.
func TestShuffleNeedsResults(t *testing.T) {
	message := shuffle(t, passThrough, func(*streamtest.Input) {})
	require.Contains(t, message, "there is nothing to compare")
	failure := streamtest.Failure(t, func(t testing.TB) {
		streamtest.Shuffle(t, countedIn10, func(input *streamtest.Input) { input.Send(in, "a", 1, at(1)) },
			func(d *streamtest.Driver) any { return []any{d.Received(windowed), d.Latest(windowed)} })
	})
	require.Contains(t, failure, "there is nothing to compare")
	require.Contains(t, failure, "call Advance")
}

func countedIn10() *stream.Topology { return finals(window.Tumbling(millis(10))) }

func TestVariantsNeedResults(t *testing.T) {
	for want, test := range map[string]func(t testing.TB, vary streamtest.Option){
		"must pass its Option argument to streamtest.New": func(t testing.TB, _ streamtest.Option) {
			streamtest.New(t, passThrough()).Send(in, "a", 1, at(1))
		},
		"the test read no output record": func(t testing.TB, vary streamtest.Option) {
			d := streamtest.New(t, countedIn10(), vary)
			d.Send(in, "a", 1, at(1))
			require.Empty(t, d.Received(windowed))
		},
	} {
		require.Contains(t, streamtest.Failure(t, func(t testing.TB) { streamtest.RunVariant(t, test) }), want)
	}
	require.Empty(t, streamtest.Failure(t, func(t testing.TB) {
		streamtest.RunVariant(t, func(t testing.TB, vary streamtest.Option) {
			d := streamtest.New(t, passThrough(), vary)
			d.Send(in, "a", 1, at(1))
			require.Len(t, d.Values(out), 1)
		})
	}))
}
