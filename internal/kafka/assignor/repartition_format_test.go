package assignor

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func (s *script) offer(format int) *simMember {
	m := s.add(topologyOf(4), true)
	m.b.cfg.RepartitionFormat = format
	return m
}

func TestGroupWritesTheLowestOfferedFormat(t *testing.T) {
	s := &script{t: t}
	a, b := s.offer(2), s.offer(3)
	s.add(topologyOf(6), false) // is rejected, so its offer does not count
	s.round(s.members)
	for _, m := range []*simMember{a, b} {
		require.Equal(t, 2, m.b.Owned().RepartitionFormat)
		require.False(t, m.b.Owned().Rejoin)
	}
	s.round([]*simMember{a, b, s.offer(1)})
	require.Equal(t, 1, a.b.Owned().RepartitionFormat)
	s.round([]*simMember{a, b})
	require.Equal(t, 2, a.b.Owned().RepartitionFormat)
}

func TestReplayedAssignmentIsRenegotiatedOnceIfTheOfferChanged(t *testing.T) {
	for _, before := range []int{1, 2} {
		for _, after := range []int{1, 2} {
			s := &script{t: t}
			stopped := s.offer(before)
			s.round(s.members)
			restarted := s.offer(after).b
			for _, wantRejoin := range []bool{before != after, false} {
				_, err := restarted.ParseSyncAssignment(stopped.stored)
				require.NoError(t, err)
				require.Equal(t, min(before, after), restarted.Owned().RepartitionFormat)
				require.Equal(t, wantRejoin, restarted.Owned().Rejoin)
			}
		}
	}
}
