package worker

import "github.com/weirstream/weir/internal/dataflow/task"

// Databases are those that hold what tasks write to their logs.
type Databases interface {
	// Own says which tasks the group has given to a worker.
	Own(worker string, tasks []task.ID)
	// Crowded reports whether so much waits in the logs of a task that it should do no more for now.
	Crowded(id task.ID) bool
	// NeededFrom calls f with each log of a task, and the offset before which nothing of it is needed any more.
	NeededFrom(id task.ID, f func(topic string, from int64))
}
