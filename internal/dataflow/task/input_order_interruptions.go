package task

import (
	"math"

	"github.com/weirstream/weir/internal/dataflow/repartition"
)

// A task also gets a backlog without reopening: when its process or its network stands still, and when a savepoint pauses the job. It then
// forgets what a task that opens would not know. It waits for new end offsets of its sources, and for a new report from each writer.

// spansTasks reports whether the task reads or writes a topic whose order is kept.
func (o *inputOrder) spansTasks() bool { return o.matters && (o.stamps || len(o.laned) > 0) }

// NoteInterruption tells the task that the job may have stood still until the given wall-clock time. Call it before Tick.
func (t *Task) NoteInterruption(until int64) {
	o := &t.order
	isNew := until > max(o.interruptedAt, o.openedAt)
	if !isNew || !o.spansTasks() {
		return
	}
	o.interruptedAt = until
	t.reporter.beginBacklog()
	for _, in := range o.laned {
		in.writers.Forget(repartition.Since{Offset: math.MaxInt64, Time: until}, until)
	}
}
