package task

// Suspend stops or resumes the task. A suspended task queues fetched records, but processes none, fires no windows or timers, does not
// become idle and sends no watermark records, so it commits nothing. The task must have no uncommitted work.
func (t *Task) Suspend(suspended bool) { t.suspended = suspended }

// Suspended reports whether the task is suspended.
func (t *Task) Suspended() bool { return t.suspended }
