package task

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// An input pauses above the limit and resumes below half of it.
func TestBackpressureHysteresis(t *testing.T) {
	in := &Input{}
	for _, c := range []struct {
		queued  int
		changes bool
		paused  bool
	}{
		{100, false, false}, {101, true, true}, {101, false, true}, {50, false, true}, {49, true, false}, {100, false, false}, {0, false, false},
	} {
		in.queue = make([]*kgo.Record, c.queued)
		require.Equal(t, c.changes, in.UpdateBackpressure(100), "%d queued", c.queued)
		require.Equal(t, c.paused, in.Paused, "%d queued", c.queued)
	}
}

// A queue that never drains must not grow without bound.
func TestQueueReclaimsSpace(t *testing.T) {
	in := &Input{}
	for offset := range int64(10_000) {
		in.add([]*kgo.Record{{Offset: 2 * offset}, {Offset: 2*offset + 1}}, 0)
		for in.Queued() > 3 {
			in.pop()
		}
	}
	require.Equal(t, int64(19_997), in.next)
	require.Less(t, cap(in.queue), 100)
}
