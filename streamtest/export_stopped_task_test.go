package streamtest

import (
	"slices"

	"github.com/weirstream/weir/internal/dataflow/task"
)

// WithoutFirstTask calls f while task 0_0 neither reads nor reports.
func WithoutFirstTask(d *Driver, f func()) {
	w := d.workers[0]
	all := w.tasks
	w.tasks = slices.DeleteFunc(slices.Clone(all), func(t *task.Task) bool { return t.ID == task.ID{} })
	f()
	w.tasks = all
}
