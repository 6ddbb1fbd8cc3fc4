package assignor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ProtocolName is the assignor name sent in JoinGroup requests. All members of a group must use it.
const ProtocolName = "weir-cooperative"

// Config configures the balancer of one worker.
type Config struct {
	// Instance names the process: workers with equal names share local state.
	Instance string
	// Topology lists the sub-topologies that have source topics. It is fixed for the life of the balancer.
	Topology []SubTopology
	// Aliases describes the field aliases of the stored types, or is empty if that is unknown. Members that differ in it must not
	// share a group: one writes a field under a name that the other ignores.
	Aliases string
	// Warm returns the tasks for which the instance has local state; nil means none. The client's goroutine calls it on
	// each join, so it must not block and must be safe for concurrent use. One or all of an instance's workers may
	// report the list.
	Warm func() []WarmTask
	// Copying returns the status of the instance's standby replicas, under the same rules as Warm. Nil means that the
	// instance cannot host replicas.
	Copying func() *ReplicaStatus
	// Condition returns the worker's Condition, under the same rules as Warm. It may be nil.
	Condition func() Condition
	// Releases is called when an Ownership with Releasing tasks has been published, before the client revokes them. It may be nil.
	Releases func()
	// Address is the host:port on which the instance serves interactive queries, or empty. Other instances read it with
	// ParseMemberInfo. It does not affect assignment.
	Address string
}

// Balancer implements kgo.GroupBalancer for exactly one client. Owned is safe for concurrent use.
type Balancer struct {
	cfg    Config
	layout layout

	now atomic.Pointer[Ownership]

	mu        sync.Mutex // guards the fields below and serializes writes to now
	attempt   int64
	followUps int // consecutive assignments that announced a follow-up rebalance

	joinBegan  time.Time // of the latest join
	assignedAt time.Time
}

var _ kgo.GroupBalancer = (*Balancer)(nil)

// New returns a balancer, or an error if the topology is invalid.
func New(cfg Config) (*Balancer, error) {
	if err := checkTopology(cfg.Topology); err != nil {
		return nil, err
	}
	b := &Balancer{cfg: cfg, layout: newLayout(cfg.Topology)}
	b.layout.aliases = cfg.Aliases
	b.now.Store(&Ownership{Generation: -1})
	return b, nil
}

// Owned returns the member's tasks according to the latest assignment. It takes no lock.
func (b *Balancer) Owned() Ownership { return *b.now.Load() }

// AssignedAt returns when the member began the join that led to the generation of its latest assignment. It is safe for concurrent use.
func (b *Balancer) AssignedAt() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.assignedAt
}

// Partitions returns the partitions that the tasks read, by topic.
func (b *Balancer) Partitions(tasks ...Task) map[string][]int32 { return b.layout.partitions(tasks) }

// OnAssigned must be called from kgo.OnPartitionsAssigned. It forces a rejoin in two cases where a withheld task would otherwise wait:
//
//   - A static member restarted after a task was revoked but before it rejoined. The broker replays the assignment
//     without starting a rebalance.
//   - The member is not involved in a task migration. The follow-up rebalance waits for all members, and this one
//     would notice it only at its next heartbeat.
func (b *Balancer) OnAssigned(_ context.Context, cl *kgo.Client, _ map[string][]int32) {
	b.mu.Lock()
	again := b.followUps == 1 // repeated follow-ups indicate an unresponsive member, not a migration
	b.mu.Unlock()
	if again || b.Owned().Rejoin {
		cl.ForceRebalance()
	}
}

// OnLost must be called from kgo.OnPartitionsLost. It drops all tasks but preserves Ownership.Err, because the client
// also calls it after an invalid assignment.
func (b *Balancer) OnLost(context.Context, *kgo.Client, map[string][]int32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.disown(b.Owned().Err)
}

// ProtocolName implements kgo.GroupBalancer.
func (*Balancer) ProtocolName() string { return ProtocolName }

// IsCooperative implements kgo.GroupBalancer. Members keep processing their retained tasks during a rebalance.
func (*Balancer) IsCooperative() bool { return true }

// JoinGroupMetadata implements kgo.GroupBalancer. The client calls it before each JoinGroup, with the partitions of its last session
// (none once the session was lost) and the generation of its last successful join.
func (b *Balancer) JoinGroupMetadata(_ []string, current map[string][]int32, generation int32) []byte {
	var warm []WarmTask
	if b.cfg.Warm != nil {
		warm = sortedWarm(b.cfg.Warm())
	}
	var copying *ReplicaStatus
	if b.cfg.Copying != nil {
		if copying = b.cfg.Copying(); copying != nil {
			copying.Ready = sortedTasks(copying.Ready)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.joinBegan = time.Now()
	now := b.Owned()
	if generation == now.Generation+1 && now.Generation >= 0 {
		now.Generation++ // that join carried our claims, so no other member got these tasks
	}
	kept := slices.DeleteFunc(slices.Clone(now.Tasks), func(g Grant) bool { return !covers(current, b.layout.partitions([]Task{g.Task})) })
	if len(kept) != len(now.Tasks) || len(now.Releasing) > 0 {
		now.Seq++
		now.Tasks, now.Releasing = kept, nil
	}
	b.now.Store(&now)

	d := memberData{instance: b.cfg.Instance, fingerprint: b.layout.fingerprint, generation: now.Generation, attempt: b.attempt, warm: warm,
		copying: copying, address: b.cfg.Address, stores: b.layout.stores, aliases: b.layout.aliases}
	if b.cfg.Condition != nil {
		d.condition = b.cfg.Condition()
	}
	for _, g := range kept {
		d.owned = append(d.owned, g.Task)
	}
	if len(d.owned) == 0 {
		d.generation = -1
	}
	d.partitions = b.layout.partitions(d.owned)
	return d.encode(b.layout.topics)
}

// covers reports whether have includes all of want.
func covers(have, want map[string][]int32) bool {
	for topic, partitions := range want {
		for _, p := range partitions {
			if !slices.Contains(have[topic], p) {
				return false
			}
		}
	}
	return true
}

// ParseSyncAssignment implements kgo.GroupBalancer by adopting the leader's assignment. On error, the client drops all
// partitions, returns the error from its next poll as a *kgo.ErrGroupSession, and rejoins after a backoff.
func (b *Balancer) ParseSyncAssignment(assignment []byte) (map[string][]int32, error) {
	d, err := parseShare(assignment)
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		err = b.check(d)
	}
	if err != nil {
		var topology *TopologyError
		if errors.As(err, &topology) && !topology.Refused {
			b.attempt++ // change the metadata so that the broker does not replay this assignment
		}
		b.disown(err)
		return nil, err
	}
	b.adopt(d)
	return d.partitions, nil
}

// check returns an error if the leader rejected this member or the assignment is inconsistent with the topology.
func (b *Balancer) check(d shareData) error {
	if d.verdict == unreadable {
		return errors.New("assign: the group leader could not parse this member's metadata: the instances run incompatible " +
			"Weir versions; upgrade all of them")
	}
	if d.fingerprint == b.layout.fingerprint && d.stores != "" && !b.layout.hasStores(d.stores) {
		return &TopologyError{Own: "stores " + b.layout.stores, Group: "stores " + d.stores, Refused: d.verdict != accepted}
	}
	if d.fingerprint == b.layout.fingerprint && d.aliases != "" && b.layout.aliases != "" && d.aliases != b.layout.aliases {
		return &TopologyError{Own: "field aliases: " + b.layout.aliases, Group: "field aliases: " + d.aliases, Refused: d.verdict != accepted}
	}
	if d.verdict != accepted || d.fingerprint != b.layout.fingerprint {
		return &TopologyError{Own: b.layout.fingerprint, Group: d.fingerprint, Refused: d.verdict != accepted}
	}
	for _, t := range slices.Concat(d.tasks, d.release, d.copies, d.awaited) {
		if !b.layout.has(t) {
			return fmt.Errorf("assign: the group's leader assigned task %v, which the topology does not have; "+
				"report this as a bug in Weir", t)
		}
	}
	for _, partitions := range d.partitions {
		slices.Sort(partitions)
	}
	if !maps.EqualFunc(d.partitions, b.layout.partitions(d.tasks), slices.Equal) {
		return errors.New("assign: internal error: the partitions assigned by the group leader do not match the assigned tasks; " +
			"report this as a bug in Weir")
	}
	return nil
}

// adopt publishes an assignment as the current Ownership. Existing grants stay valid, and revoked tasks may still
// commit, only if the member has missed no generation.
func (b *Balancer) adopt(d shareData) {
	old := b.Owned()
	unbroken := old.Generation >= 0 && (d.generation == old.Generation || d.generation == old.Generation+1)
	next := &Ownership{Seq: old.Seq + 1, Generation: d.generation}
	if d.generation != old.Generation {
		b.assignedAt = b.joinBegan
	}
	for _, t := range d.tasks {
		g := Grant{Task: t, Since: next.Seq}
		if i, had := slices.BinarySearchFunc(old.Tasks, t, compareGrant); had && unbroken {
			g = old.Tasks[i]
		}
		next.Tasks = append(next.Tasks, g)
	}
	lost := false
	for _, g := range old.Tasks {
		if _, kept := slices.BinarySearchFunc(d.tasks, g.Task, compareTasks); kept {
			continue
		}
		lost = true
		if _, ours := slices.BinarySearchFunc(d.release, g.Task, compareTasks); ours && unbroken {
			next.Releasing = append(next.Releasing, g)
		}
	}
	next.Rejoin = d.rejoin && !lost
	next.Copies, next.Awaited = d.copies, d.awaited
	if b.followUps++; !d.followUp {
		b.followUps = 0
	}
	b.now.Store(next)
	if len(next.Releasing) > 0 && b.cfg.Releases != nil {
		b.cfg.Releases()
	}
}

// disown drops all tasks and records err, which may be nil, as the cause.
func (b *Balancer) disown(err error) {
	b.now.Store(&Ownership{Seq: b.Owned().Seq + 1, Generation: -1, Err: err})
}

// MemberBalancer implements kgo.GroupBalancer and is called on the group leader. It never fails: a member with
// unparsable metadata is rejected in its own assignment, so the rest of the group keeps running.
func (b *Balancer) MemberBalancer(members []kmsg.JoinGroupResponseMember) (kgo.GroupMemberBalancer, map[string]struct{}, error) {
	return &leader{layout: b.layout, members: members}, nil, nil
}
