package fetchwakeup

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type sleeper struct{ woken int }

func (s *sleeper) ResumeFetchPartitions(parts map[string][]int32) {
	if len(parts) == 0 { // a wakeup must not resume paused partitions
		s.woken++
	}
}

func TestWakeLoopRunsUntilClientCloses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, closed := context.WithCancel(t.Context())
		var s sleeper
		go wakeLoop(ctx, &s)
		<-time.After(10*interval + interval/2)
		synctest.Wait()
		require.Equal(t, 10, s.woken)
		closed()
		<-time.After(10 * interval)
		synctest.Wait()
		require.Equal(t, 10, s.woken)
	})
}
