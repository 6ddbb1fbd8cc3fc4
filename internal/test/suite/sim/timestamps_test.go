package sim

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/verify/oracle"
	"github.com/weirstream/weir/stream"
)

// Unlike streamtest, these records pass through the Kafka client, which must not wrap their timestamps around.
func TestOutOfRangeKafkaTimestampFollowsErrorPolicy(t *testing.T) {
	copyOf := func(in stream.Topic[string, string], opts ...stream.SourceOption) func(*stream.Topology) {
		return func(top *stream.Topology) { top.Stream(in, opts...).To(text("out")) }
	}
	timed := text("in").Timestamps(func(string) time.Time { return time.UnixMilli(epoch) })
	for ms, cause := range map[int64]string{
		epoch * 1000: " but looks like microseconds", epoch * 1_000_000: " but looks like nanoseconds", math.MaxInt64: "", -epoch * 1000: "",
	} {
		runScenario(t, func(t *testing.T, s *scenario) {
			err := s.run(copyOf(text("in")), record("in", 0, "a", "extracted", ms))
			require.ErrorContains(t, err, "is not a valid time in milliseconds"+cause+"; write milliseconds in the producers of topic in")
			require.NoError(t, s.run(copyOf(timed)))

			tombstone := record("in", 0, "a", "", ms)
			tombstone.Value = nil
			err = s.run(copyOf(timed), tombstone)
			require.ErrorContains(t, err, "also for tombstones")
			require.NotContains(t, err.Error(), "Topic.Timestamps")

			require.NoError(t, s.run(copyOf(text("in"), stream.OnError(stream.Skip())), record("in", 0, "a", "skipped", ms)))
			require.Equal(t, oracle.History{"a": {"extracted"}}, s.output())
		})
	}
}
