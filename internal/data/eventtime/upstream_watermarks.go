package eventtime

import "fmt"

// Upstreams tracks the watermark of one partition of a repartition topic: the minimum over all non-idle tasks that
// write to it. It never decreases.
type Upstreams struct {
	merge    *Merge
	reported []bool
}

// NewUpstreams returns a watermark tracker for one partition of a repartition topic. tasks is the number of upstream
// tasks that write to the partition. Until all of them have reported, the watermark stays at floor; pass the consuming
// task's last committed watermark, or [None].
func NewUpstreams(tasks int, floor int64) *Upstreams {
	return &Upstreams{merge: NewMerge(tasks, floor), reported: make([]bool, tasks)}
}

// Hear records the watermark and idle status that an upstream task reported in p. A watermark below the task's previous
// one, which can follow a restart, is ignored.
//
// Hear returns an error and changes nothing if the task number p.Task is out of range, or if the task count p.Tasks is
// higher than expected. A lower count is accepted, because the report may predate new source partitions.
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
	u.merge.Set(i, max(p.Watermark, u.merge.watermarks[i]))
	u.merge.SetIdle(i, p.Idle)
	return nil
}

// Watermark returns the watermark of the partition. While all upstream tasks are idle, it is the highest of theirs.
func (u *Upstreams) Watermark() int64 {
	return u.merge.Watermark()
}

// Idle reports whether all upstream tasks are idle.
func (u *Upstreams) Idle() bool {
	return u.merge.Idle()
}

// Holder returns the upstream task that is holding back the watermark: the non-idle task with the lowest watermark, or
// -1 if all tasks are idle. reported is false if no watermark has been received from that task yet.
func (u *Upstreams) Holder() (task int, reported bool) {
	task = u.merge.Holder()
	return task, task >= 0 && u.reported[task]
}
