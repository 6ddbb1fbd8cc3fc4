//go:build !race

package examples_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/examples/clickstream"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// The streamrun tests use the same batch computation as their oracle.
func TestJobMatchesBatchComputation(t *testing.T) {
	tier.Integration(t, "restarts the job hundreds of times")
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		events := clickstream.Generate(7, 400, 3)
		want := clickstream.Answer(events)
		require.NotEmpty(t, want.Late)
		require.NotZero(t, want.Dead)
		d := streamtest.New(t, clickstream.Topology(), vary, streamtest.Partitions(3, "clicks"))
		for _, e := range events {
			d.SendBytes("clicks", int(e.Partition), []byte(e.Key), e.Value, nine)
		}
		d.Finish()
		got := clickstream.Answers{Views: d.Values(clickstream.Views), Visits: d.Values(clickstream.Visits)}
		for _, c := range d.Values(clickstream.Late) {
			got.Late = append(got.Late, c.ID)
		}
		got.Dead = len(d.Received(stream.NewTopic(clickstream.Dead, serde.Bytes, serde.Bytes)))
		got.Sort()
		require.Equal(t, want, got)
	})
}
