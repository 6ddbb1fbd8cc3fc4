package worker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Each commit adds its rows, and a pass writes those that are due, oldest first.
func TestWriteScheduleKeepsUpAtAnyCommitRate(t *testing.T) {
	const age, period = 10 * time.Second, time.Minute
	for _, gap := range []time.Duration{2 * time.Millisecond, 100 * time.Millisecond, time.Second} {
		for _, rate := range []int{500, 500_000} {
			s, now := &writeSchedule{age: age}, time.Unix(1, 0)
			perCommit, written, passes := int(gap.Seconds()*float64(rate)), 0, 0
			for n := 1; n <= int(period/gap); n++ {
				now = now.Add(gap)
				s.pending = append(s.pending, commitMark{int64(n), now})
				if p, ok := s.next(now, n*perCommit-written); ok {
					due := max(int(p.due)*perCommit-written, 0)
					if written, passes = written+min(due, p.limit), passes+1; due < p.limit {
						s.complete(p)
					}
				}
				require.LessOrEqual(t, time.Duration(n-written/perCommit)*gap, age/2, "a commit every %v, %d rows/s", gap, rate)
			}
			require.LessOrEqual(t, len(s.pending), int(age/2/gap))
			if rate < writeStep {
				require.LessOrEqual(t, passes, passesPerAge*int(period/age))
			}
		}
	}
}
