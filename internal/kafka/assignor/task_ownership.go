package assignor

import "slices"

// Ownership is an immutable snapshot of a member's assigned tasks. Callers must not modify its slices.
type Ownership struct {
	// Seq is a sequence number that increases when the assignment changes.
	Seq uint64
	// Tasks lists the member's active tasks, sorted.
	Tasks []Grant
	// Releasing lists the tasks revoked by the latest assignment, sorted. They may still commit until the client
	// rejoins.
	Releasing []Grant
	// Generation is the latest generation in which the member is known to own the tasks, or -1 before the first
	// assignment.
	Generation int32
	// Rejoin is true if a withheld task needs this member to rejoin and the client would not do so itself. See
	// Balancer.OnAssigned.
	Rejoin bool
	// Copies lists the tasks whose state the instance must replicate, sorted. Awaited is the subset of warm-up
	// replicas: the instance must rejoin when they have caught up, so that the tasks move to it.
	Copies, Awaited []Task
	// Err is the reason why the latest assignment was unusable, such as a *TopologyError, or nil.
	Err error
}

// Grant identifies one uninterrupted period in which a member owns a task.
type Grant struct {
	Task
	// Since is the Seq at which the task was assigned. If it changes, the member lost the task in between, and the
	// worker must reopen it from the committed offsets.
	Since uint64
}

// Holds reports whether g is still valid, so that the member may process and commit its task.
func (o Ownership) Holds(g Grant) bool {
	for _, grants := range [][]Grant{o.Tasks, o.Releasing} {
		if i, found := slices.BinarySearchFunc(grants, g.Task, compareGrant); found {
			return grants[i].Since == g.Since
		}
	}
	return false
}

func compareGrant(g Grant, t Task) int { return compareTasks(g.Task, t) }

// MayCommit reports whether the tasks in o may commit offsets in the given generation. The caller must read the
// generation with kgo.Client.GroupMetadata before taking the snapshot o.
//
// Kafka checks only member ID and generation. An evicted member that has rejoined passes that check before it learns
// that its tasks were reassigned. Ownership is certain only in o.Generation and in the next generation, whose join
// carried the claims.
func (o Ownership) MayCommit(generation int32) bool {
	return o.Generation >= 0 && (generation == o.Generation || generation == o.Generation+1)
}
