package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/childapp"
)

func TestLedger(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(s), 0) }
	handover := func(l *ledger) {
		l.note(at(5), childapp.Runs, "b1", "1_0") // logs are read in any order
		l.note(at(1), childapp.Runs, "a1", "1_0")
	}
	for name, test := range map[string]struct {
		between  func(l *ledger)
		overlaps int
		excused  int
	}{
		"given up first":             {func(l *ledger) { l.note(at(4), childapp.Stops, "a1", "1_0") }, 0, 0},
		"killed first":               {func(l *ledger) { l.note(at(4), childapp.Gone, "a1", "") }, 0, 0},
		"given up too late":          {func(l *ledger) { l.note(at(6), childapp.Stops, "a1", "1_0") }, 1, 0},
		"another task":               {func(l *ledger) { l.note(at(4), childapp.Stops, "a1", "1_1") }, 1, 0},
		"paused":                     {func(l *ledger) { l.note(at(2), childapp.Doubtful, "a1", "") }, 0, 1},
		"new owner just resumed":     {func(l *ledger) { l.note(at(4), childapp.Doubtful, "b1", "") }, 0, 1},
		"new owner resumed long ago": {func(l *ledger) { l.note(at(-4), childapp.Doubtful, "b1", "") }, 1, 0},
		"another is paused":          {func(l *ledger) { l.note(at(2), childapp.Doubtful, "c1", "") }, 1, 0},
		"broker down":                {func(l *ledger) { l.note(at(2), brokerFaultStarted, "", "") }, 0, 1},
		"broker just back": {func(l *ledger) {
			l.note(at(2), brokerFaultStarted, "", "")
			l.note(at(3), brokerFaultEnded, "", "")
		}, 0, 1},
		"broker well again": {func(l *ledger) {
			l.note(at(-9), brokerFaultStarted, "", "")
			l.note(at(-3), brokerFaultEnded, "", "")
		}, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			l := &ledger{}
			handover(l)
			test.between(l)
			v := l.judge()
			require.Len(t, v.overlaps, test.overlaps)
			require.Equal(t, test.excused, v.excused)
			require.Equal(t, 2, v.begun)
		})
	}
}

// An eviction is reported only if the process had not been paused or disconnected.
func TestExpelled(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(s), 0) }
	l := &ledger{}
	l.note(at(1), childapp.Doubtful, "a1", "") // it is paused
	l.note(at(2), childapp.Expelled, "a1", "")
	l.note(at(3), childapp.Expelled, "b1", "")
	l.note(at(3), childapp.Doubtful, "b1", "")
	l.note(at(3), childapp.Expelled, "b1", "") // its other worker
	v := l.judge()
	require.Len(t, v.expelled, 1)
	require.Contains(t, v.expelled[0], "b1")
}

func TestTaskRunsSinceItsLastStartOrPause(t *testing.T) {
	l := &ledger{}
	l.note(time.Unix(5, 0), childapp.Runs, "a1", "1_0")
	l.note(time.Unix(1, 0), childapp.Runs, "a1", "1_0")
	l.note(time.Unix(1, 0), childapp.Runs, "a1", "1_1")
	l.note(time.Unix(3, 0), childapp.Doubtful, "a1", "")
	l.note(time.Unix(9, 0), childapp.Doubtful, "b1", "")
	end := time.Unix(99, 0)
	require.Equal(t, time.Unix(5, 0), l.runsSince("a1", "1_0", end))
	require.Equal(t, time.Unix(3, 0), l.runsSince("a1", "1_1", end))

	l.note(time.Unix(10, 0), brokerFaultStarted, "", "")
	require.Equal(t, end, l.runsSince("a1", "1_1", end))
	l.note(time.Unix(20, 0), brokerFaultEnded, "", "")
	l.note(time.Unix(50, 0), brokerFaultEnded, "", "") // the recovery from any other fault
	require.Equal(t, time.Unix(20, 0).Add(sessionTimeout), l.runsSince("a1", "1_1", end))
}
