package worker

import "github.com/weirstream/weir/internal/dataflow/task"

// Databases is the worker's interface to the database sinks, which copy each task's sink changelogs to external
// databases.
type Databases interface {
	// Own sets the tasks that are assigned to a worker.
	Own(worker string, tasks []task.ID)
	// Crowded reports whether a task's sinks lag so far behind that its inputs should be paused.
	Crowded(id task.ID) bool
	// NeededFrom calls f with each sink changelog of a task and the first offset that must be retained.
	NeededFrom(id task.ID, f func(topic string, from int64))
}
