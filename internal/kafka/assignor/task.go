package assignor

import (
	"cmp"
	"fmt"
	"slices"
)

// A Task is one sub-topology on one partition number: the unit of assignment.
type Task struct {
	Sub       int32 // the sub-topology's id
	Partition int32 // the partition number
}

// String returns the task as sub-topology and partition, like "1_7".
func (t Task) String() string { return fmt.Sprintf("%d_%d", t.Sub, t.Partition) }

// A WarmTask is a task whose state an instance holds locally.
type WarmTask struct {
	Task     Task
	Position int64 // changelog position of the local state, not negative; higher means less to restore
}

// Member is the leader's view of one worker, used as input to Plan.
type Member struct {
	ID         string         // unique and stable, which keeps plans stable
	Instance   string         // the process: its members share local state
	Owned      []Task         // the tasks that the member claims to run
	Generation int32          // latest generation up to which the member has missed none
	Warm       []WarmTask     // the tasks whose state the member's instance holds
	Refused    bool           // incompatible with the group: gets no tasks, but its claims still withhold tasks
	Copying    *ReplicaStatus // nil if the instance cannot host replicas
}

// ReplicaStatus is the standby configuration and replica progress that an instance reports when it joins.
type ReplicaStatus struct {
	Standbys int    // standby replicas per task; the group uses the maximum over all members
	Zone     string // for rack-aware placement of replicas
	Ready    []Task // tasks whose replicas have caught up to within a few records
}

// compareTasks orders by sub-topology, then partition.
func compareTasks(a, b Task) int {
	return cmp.Or(cmp.Compare(a.Sub, b.Sub), cmp.Compare(a.Partition, b.Partition))
}

// sortedTasks returns a sorted copy of tasks without duplicates.
func sortedTasks(tasks []Task) []Task {
	tasks = slices.Clone(tasks)
	slices.SortFunc(tasks, compareTasks)
	return slices.Compact(tasks)
}
