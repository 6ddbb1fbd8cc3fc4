package childapp

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTaskRunsAfterEvictedWorkerStopsIt(t *testing.T) {
	p := newProcess(func(time.Time, EventKind, string, string) {})
	for _, msg := range []string{"task started", "task started", "task stopped"} {
		p.handleLogLine(line{Msg: msg, Task: []byte("0_0")})
	}
	require.Equal(t, map[string]bool{"0_0": true}, p.RunningTasks())

	p.handleLogLine(line{Msg: "task stopped", Task: []byte("0_0")})
	require.Empty(t, p.RunningTasks())
}

// Events are judged in the order of their times. A stop that came before its start would leave the task running for good.
func TestTaskStopsWhenItsWorkerWentIdleButNotBeforeItStarted(t *testing.T) {
	for idleSince, want := range map[int64]int64{1: 2, 3: 3} {
		noted := map[EventKind]int64{}
		p := newProcess(func(at time.Time, what EventKind, _, _ string) { noted[what] = at.Unix() })
		p.handleLogLine(line{Msg: "task started", Task: []byte("0_0"), Time: time.Unix(2, 0)})
		p.handleLogLine(line{Msg: "task stopped", Task: []byte("0_0"), Time: time.Unix(4, 0), IdleSince: time.Unix(idleSince, 0)})
		require.Equal(t, map[EventKind]int64{Runs: 2, Stops: want}, noted)
	}
}
