package assignor

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// leader computes and encodes the assignments of one generation.
type leader struct {
	layout     layout
	members    []kmsg.JoinGroupResponseMember
	generation int32
}

var _ kgo.GroupMemberBalancerInfo = (*leader)(nil)

// SetBalanceInfo implements kgo.GroupMemberBalancerInfo; the client calls it before Balance.
func (l *leader) SetBalanceInfo(info kgo.BalanceInfo) { l.generation = info.Generation }

// Balance implements kgo.GroupMemberBalancer. It uses the topology's partition counts rather than the current metadata.
func (l *leader) Balance(map[string]int32) kgo.IntoSyncAssignment {
	parsed := make([]memberData, len(l.members))
	verdicts := make([]verdict, len(l.members))
	for i, m := range l.members {
		var err error
		if parsed[i], err = parseMember(m.ProtocolMetadata); err != nil {
			verdicts[i] = unreadable
		}
	}
	group := shareData{fingerprint: l.groupTopology(parsed, verdicts)}
	for i, d := range parsed {
		if verdicts[i] == accepted && d.fingerprint != group.fingerprint {
			verdicts[i] = wrongTopology
		}
	}
	group.stores = l.agreeOn(parsed, verdicts, l.layout.stores, l.layout.storesOf)
	group.aliases = l.agreeOn(parsed, verdicts, l.layout.aliases, func(d memberData) string { return d.aliases })
	foreign := group.fingerprint != l.layout.fingerprint
	planned := make([]Member, len(l.members))
	for i, m := range l.members {
		d := parsed[i]
		planned[i] = Member{
			ID: stableID(m), Instance: d.instance, Owned: d.owned, Generation: d.generation, Warm: d.warm, Refused: verdicts[i] != accepted,
			Copying: d.copying,
		}
		if planned[i].Refused && !foreign {
			// The member's task IDs refer to another topology. Withhold every task that shares a partition or local
			// state with them.
			planned[i].Owned = append(l.layout.reading(d.partitions), d.owned...)
		}
	}
	var plan Assignment
	if foreign {
		plan = keepClaims(l.generation, planned)
	} else {
		plan = Plan(l.generation, l.layout.tasks, planned, l.layout.stateful...)
	}
	return l.write(plan, planned, parsed, verdicts, group)
}

// groupTopology returns the fingerprint whose members own the most tasks, or the leader's if no tasks are owned. A new
// instance that happens to become leader thus cannot stop a running group.
func (l *leader) groupTopology(parsed []memberData, verdicts []verdict) string {
	owned := map[string]int{l.layout.fingerprint: 0}
	best := l.layout.fingerprint
	for i, d := range parsed {
		if verdicts[i] == accepted && d.generation == l.generation-1 {
			owned[d.fingerprint] += len(d.owned)
		}
	}
	for _, d := range parsed {
		if n := owned[d.fingerprint]; n > owned[best] || (n == owned[best] && best != l.layout.fingerprint && d.fingerprint < best) {
			best = d.fingerprint
		}
	}
	return best
}

// agreeOn is like groupTopology for an optional section of the accepted members' metadata, and rejects those that send another
// value. own is the leader's value. Members that do not send the section stay accepted.
func (l *leader) agreeOn(parsed []memberData, verdicts []verdict, own string, section func(memberData) string) string {
	owned := map[string]int{}
	for i, d := range parsed {
		if verdicts[i] != accepted || section(d) == "" {
			continue
		}
		tasks := 0
		if d.generation == l.generation-1 {
			tasks = len(d.owned)
		}
		owned[section(d)] += tasks
	}
	best := ""
	for _, value := range slices.Sorted(maps.Keys(owned)) {
		if n := owned[value]; best == "" || n > owned[best] || n == owned[best] && value == own {
			best = value
		}
	}
	for i, d := range parsed {
		if verdicts[i] == accepted && section(d) != "" && section(d) != best {
			verdicts[i] = wrongTopology
		}
	}
	return best
}

// stableID returns a member's ID for planning. For static members it is stable across restarts.
func stableID(m kmsg.JoinGroupResponseMember) string {
	if m.InstanceID != nil {
		return "static " + *m.InstanceID
	}
	return "dynamic " + m.MemberID
}

// write turns the plan into the members' assignments. group holds the fields that describe the group's topology.
func (l *leader) write(plan Assignment, planned []Member, parsed []memberData, verdicts []verdict, group shareData) syncAssignments {
	assignments := make(syncAssignments, 0, len(l.members))
	seen := map[string]bool{}
	for i, m := range l.members {
		if seen[planned[i].ID] {
			continue // the broker listed the member twice; the plan used the first entry
		}
		seen[planned[i].ID] = true
		share := plan.Shares[planned[i].ID]
		d := shareData{
			verdict: verdicts[i], generation: l.generation, fingerprint: group.fingerprint, stores: group.stores, aliases: group.aliases,
			tasks: share.Tasks, release: share.Release, rejoin: share.Rejoin,
			copies: share.Copies, awaited: share.Awaited, followUp: len(plan.Withheld) > 0,
		}
		switch {
		case verdicts[i] != accepted:
		case group.fingerprint == l.layout.fingerprint:
			d.partitions = l.layout.partitions(share.Tasks)
		case len(share.Tasks) == len(parsed[i].owned):
			d.partitions = parsed[i].partitions
		default:
			// Only some claims are valid, and their partitions are unknown in this topology, so revoke all of them.
			d.tasks, d.release, d.rejoin = nil, nil, true
		}
		a := kmsg.NewSyncGroupRequestGroupAssignment()
		a.MemberID, a.MemberAssignment = m.MemberID, d.encode()
		assignments = append(assignments, a)
	}
	return assignments
}

// syncAssignments holds the encoded assignments for a SyncGroup request.
type syncAssignments []kmsg.SyncGroupRequestGroupAssignment

// IntoSyncAssignment implements kgo.IntoSyncAssignment.
func (s syncAssignments) IntoSyncAssignment() []kmsg.SyncGroupRequestGroupAssignment { return s }
