package task

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// An input of which there is enough is left alone until half of it is done.
func TestCrowded(t *testing.T) {
	in := &Input{}
	for _, c := range []struct {
		queued  int
		changes bool
		held    bool
	}{
		{100, false, false}, {101, true, true}, {101, false, true}, {50, false, true}, {49, true, false}, {100, false, false}, {0, false, false},
	} {
		in.queue = make([]*kgo.Record, c.queued)
		require.Equal(t, c.changes, in.Crowded(100), "%d queued", c.queued)
		require.Equal(t, c.held, in.Held, "%d queued", c.queued)
	}
}

// A queue that is never empty takes no more room than what waits in it.
func TestQueueMakesRoom(t *testing.T) {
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
