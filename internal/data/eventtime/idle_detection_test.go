package eventtime_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// partitionSim simulates a partition and its consumer in 1 ms steps. The log grows by records and by other entries,
// such as transaction markers. The consumer may be slow or paused, and probe responses may be delayed.
type partitionSim struct {
	now, timeout int64
	ends         []int64 // the log's end at each millisecond
	record       []bool  // whether the entry at each offset is a record
	position     int64
	lastRecord   int64 // when a record was last observed, or the partition was paused
	paused       bool
	state        *eventtime.Idleness
	responses    []probeResponse // in flight
	probesSent   int
}

type probeResponse struct{ sentAt, end, arrives int64 }

// grow appends one entry to the log.
func (s *partitionSim) grow(isRecord bool) {
	s.record = append(s.record, isRecord)
}

// tick advances by 1 ms: the consumer reads up to n entries, calls Observe, and handles the responses that are due.
func (s *partitionSim) tick(t *rapid.T, n int, delay func() int64) {
	s.now++
	s.ends = append(s.ends, int64(len(s.record)))
	got := false
	for ; n > 0 && !s.paused && s.position < int64(len(s.record)); n-- {
		got = got || s.record[s.position]
		s.position++
	}
	if got || s.paused {
		s.lastRecord = s.now
	}
	probe := s.state.Observe(s.now, s.position, got, s.paused)
	if probe {
		s.probesSent++
		require.GreaterOrEqual(t, s.now, s.lastRecord+s.timeout, "probed before the idle timeout")
		if d := delay(); d >= 0 {
			s.responses = append(s.responses, probeResponse{s.now, int64(len(s.record)), s.now + d})
		}
	}
	rest := s.responses[:0]
	for _, a := range s.responses {
		if a.arrives > s.now {
			rest = append(rest, a)
		} else if was := s.state.Idle(); s.state.Answer(a.sentAt, a.end, s.position) && !was {
			s.requireProof(t, a)
		}
	}
	s.responses = rest
	if s.paused || got {
		require.False(t, s.state.Idle())
	}
}

// requireProof checks the conditions for idleness: no records from a full timeout before the probe until now, and a
// position equal to the probed end offset.
func (s *partitionSim) requireProof(t *rapid.T, a probeResponse) {
	require.LessOrEqual(t, s.lastRecord+s.timeout, a.sentAt, "a record arrived within the idle timeout")
	require.False(t, s.paused)
	require.Equal(t, s.position, a.end)
	require.Equal(t, s.ends[a.sentAt-1], a.end)
}

func TestIdlenessRequiresConfirmedEndOffset(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := &partitionSim{timeout: rapid.SampledFrom([]int64{1, 5, 150}).Draw(t, "timeout")}
		s.state = eventtime.NewIdleness(eventtime.Bounded(0).Idle(time.Duration(s.timeout)*ms), 0)
		delay := func() int64 { return rapid.Int64Range(-1, 250).Draw(t, "response delay") } // -1: no response
		for range rapid.IntRange(1, 30).Draw(t, "phases") {
			switch rapid.IntRange(0, 4).Draw(t, "event") {
			case 0:
				s.grow(true)
			case 1:
				s.grow(false)
			case 2:
				s.paused = !s.paused
			}
			reads := rapid.IntRange(0, 2).Draw(t, "reads")
			for range rapid.IntRange(1, 120).Draw(t, "ms") {
				s.tick(t, reads, delay)
			}
		}

		// With no new records and a responsive broker, the partition becomes idle.
		s.paused = false
		for range s.timeout + 1000 {
			s.tick(t, 2, func() int64 { return 1 })
		}
		require.True(t, s.state.Idle())
		before := s.probesSent
		for range 10_000 {
			s.tick(t, 2, func() int64 { return 1 })
		}
		require.True(t, s.state.Idle())
		require.LessOrEqual(t, s.probesSent-before, 101, "at most ten probes per second")

		// The next probe detects an unread record and ends idleness.
		s.grow(true)
		for range 400 {
			s.tick(t, 0, func() int64 { return 1 })
		}
		require.False(t, s.state.Idle())
	})
}

func TestIdleTimeoutRestartsWhenClockMovesBack(t *testing.T) {
	d := eventtime.NewIdleness(eventtime.Bounded(0).Idle(100*ms), 0)
	require.False(t, d.Observe(90, 7, false, false))
	require.False(t, d.Observe(50, 7, false, false), "the clock moved back by 40 ms")
	require.False(t, d.Observe(100, 7, false, false))
	require.False(t, d.Observe(149, 7, false, false))
	require.True(t, d.Observe(150, 7, false, false))
	require.True(t, d.Answer(150, 7, 7))
	require.False(t, d.Observe(149, 7, false, false))
	require.False(t, d.Idle())
}

// Within one millisecond, a partition may be observed any number of times.
func TestIdlenessWithRepeatedObservations(t *testing.T) {
	d := eventtime.NewIdleness(eventtime.Bounded(0).Idle(100*ms), 0)
	for _, now := range []int64{0, 50, 50, 99, 99} {
		require.False(t, d.Observe(now, 7, false, false))
	}
	require.True(t, d.Observe(100, 7, false, false))
}
