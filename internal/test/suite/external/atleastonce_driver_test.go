package external

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestDriverKeepsThePositionOverCrashesAndRestores(t *testing.T) {
	q := &queue{}
	d := streamtest.New(t, topology(q, stream.Fail()), streamtest.CommitEvery(3), streamtest.CrashEvery(7))
	for _, v := range numbers(0, 40) {
		if v == "20" {
			d.Restore(topology(q, stream.Fail()))
		}
		d.Send(input, "k", v, time.UnixMilli(0))
	}
	require.Empty(t, d.Drops()) // commits
	require.Equal(t, numbers(0, 40), q.distinct())
	require.Len(t, q.received(), 40)
}
