package assignor

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func withStores(stores ...string) []SubTopology {
	return []SubTopology{{Topics: []string{"in"}, Partitions: 4, Stores: stores}}
}

func TestGroupRejectsDifferentStores(t *testing.T) {
	for _, newcomerLeads := range []bool{false, true} {
		s := &script{t: t}
		a, b := s.add(withStores("x", "y"), false), s.add(withStores("y", "x"), false)
		s.round(s.members)
		c := s.add(withStores("x"), false)
		members := s.members
		if newcomerLeads {
			members = []*simMember{c, a, b}
		}
		s.round(members)
		require.Len(t, append(grants(a.b.Owned()), grants(b.b.Owned())...), 4)
		require.Equal(t, &TopologyError{Own: "stores 0:x", Group: "stores 0:x,y", Refused: true}, c.b.Owned().Err)

		c.current = nil
		s.round([]*simMember{c})
		require.Len(t, c.b.Owned().Tasks, 4)
	}
}

// The broker replays the assignment of a restarted static member without asking the leader.
func TestReplayedAssignmentChecksStores(t *testing.T) {
	s := &script{t: t}
	a := s.add(withStores("x"), true)
	s.round(s.members)
	restarted := s.add(withStores("y"), false)
	restarted.replay(t, a.stored)
	require.Equal(t, &TopologyError{Own: "stores 0:y", Group: "stores 0:x"}, restarted.b.Owned().Err)
}

// The broker keeps the metadata of a stopped static member until its session ends, and that can lack the list.
func TestMemberWithoutStoreListJoins(t *testing.T) {
	s := &script{t: t}
	current, earlier := s.add(withStores("x"), false), s.add(withStores("x"), false)
	earlier.b.layout.stores = ""
	s.round(s.members)
	require.Len(t, current.b.Owned().Tasks, 2)
	share, err := parseShare(earlier.stored)
	require.NoError(t, err)
	require.Equal(t, accepted, share.verdict)
	require.Len(t, share.tasks, 2)
}

func TestGroupRejectsDifferentAliases(t *testing.T) {
	for _, newcomerLeads := range []bool{false, true} {
		s := &script{t: t}
		running, earlier := s.add(withStores("x"), false), s.add(withStores("x"), false)
		running.b.layout.aliases = "none"
		s.round(s.members)
		newcomer := s.add(withStores("x"), false)
		newcomer.b.layout.aliases = "x:Total=Cents"
		members := s.members
		if newcomerLeads {
			members = []*simMember{newcomer, running, earlier}
		}
		s.round(members)
		require.Len(t, running.b.Owned().Tasks, 2)
		require.Len(t, earlier.b.Owned().Tasks, 2, "a version that sends no aliases may join")
		want := &TopologyError{Own: "field aliases: x:Total=Cents", Group: "field aliases: none", Refused: true}
		require.Equal(t, want, newcomer.b.Owned().Err)
	}
}

func withOptionalGuard() []SubTopology {
	topology := withStores("guard", "x")
	topology[0].Optional = []string{"guard"}
	return topology
}

// A member of 610407de keeps sending the short list once its group has agreed on that.
func TestLeaderAcceptsAMemberWithoutTheOptionalStore(t *testing.T) {
	s := &script{t: t}
	full, short := s.add(withOptionalGuard(), false), s.add(withStores("x"), false)
	s.round(s.members)
	require.Len(t, full.b.Owned().Tasks, 2)
	share, err := parseShare(short.stored)
	require.NoError(t, err)
	require.Equal(t, accepted, share.verdict)
	require.Len(t, share.tasks, 2)
}

func TestOptionalStoreExcusesNoOtherDifference(t *testing.T) {
	for first := range 2 {
		s := &script{t: t}
		running := s.add(withStores("y"), false)
		s.round(s.members)
		newcomer := s.add(withOptionalGuard(), false)
		s.round([]*simMember{s.members[first], s.members[1-first]})
		require.Len(t, running.b.Owned().Tasks, 4)
		require.Equal(t, &TopologyError{Own: "stores 0:guard,x", Group: "stores 0:y", Refused: true}, newcomer.b.Owned().Err)
	}
}

// A leader of 610407de names the short list if any member sends that.
func TestAssignmentMayLackAnOptionalStore(t *testing.T) {
	s := &script{t: t}
	earlier := s.add(withStores("x"), true)
	s.round(s.members)
	restarted := s.add(withOptionalGuard(), false)
	restarted.replay(t, earlier.stored)
	require.Len(t, restarted.b.Owned().Tasks, 4)
}
