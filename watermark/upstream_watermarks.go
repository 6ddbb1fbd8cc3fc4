package watermark

import "fmt"

// Upstreams tracks the watermark of one partition of a repartition topic: the minimum over all non-idle tasks that
// write to it. It never decreases.
type Upstreams struct {
	merge    *Merge
	reported []bool
}

// NewUpstreams returns a tracker for the given number of upstream tasks. The watermark stays at floor, the reading
// task's committed watermark or None, until all of them have reported.
func NewUpstreams(tasks int, floor int64) *Upstreams {
	return &Upstreams{merge: NewMerge(tasks, floor), reported: make([]bool, tasks)}
}

// Hear applies a progress report from an upstream task. A lower watermark than before, which can follow a restart, is
// ignored. p.Tasks may be below the current task count if the source has gained partitions since. If it is higher, or
// p.Task is out of range, Hear returns an error and changes nothing.
func (u *Upstreams) Hear(p Progress) error {
	tasks := len(u.reported)
	if int(p.Tasks) > tasks {
		return fmt.Errorf("watermark: upstream task %d reports a task count of %d, but the topology has %d; another version of "+
			"the program writes to this topic, or the partition count of a source has changed", p.Task, p.Tasks, tasks)
	}
	if p.Task < 0 || p.Task >= p.Tasks {
		return fmt.Errorf("watermark: upstream task number %d is invalid for %d tasks", p.Task, p.Tasks)
	}
	i := int(p.Task)
	u.reported[i] = true
	u.merge.Set(i, max(p.Watermark, u.merge.inputs[i].watermark))
	u.merge.SetIdle(i, p.Idle)
	return nil
}

// Watermark returns the watermark of the partition. It does not advance while all upstream tasks are idle.
func (u *Upstreams) Watermark() int64 {
	return u.merge.Watermark()
}

// Idle reports whether all upstream tasks are idle.
func (u *Upstreams) Idle() bool {
	return u.merge.Idle()
}

// Holder returns the non-idle upstream task with the lowest watermark, or -1 if all are idle, and whether that task has
// reported yet.
func (u *Upstreams) Holder() (task int, reported bool) {
	task = u.merge.Holder()
	return task, task >= 0 && u.reported[task]
}
