package engine

import (
	"time"

	"github.com/weirstream/weir/internal/query/activity"
)

// recordStart counts a run in the instance record, which the caller saves. The run is on record as crashed until recordExit corrects that.
func (d *directory) recordStart() {
	history := activity.Restarts{Since: activity.Time(time.Now().UnixMilli())}
	if d.record.Restarts != nil {
		history = *d.record.Restarts
		history.Count++
	}
	d.restarts = &history
	d.record.Restarts = &activity.Restarts{Count: history.Count, Since: history.Since, LastExit: activity.ExitCrashed}
}

// recordExit saves the result of the run, for the next run to report.
func (d *directory) recordExit(result error) {
	if d.path == "" {
		return
	}
	r := d.record.Restarts
	r.LastExit = activity.ExitStopped
	if result != nil {
		r.LastExit, r.LastError = activity.ExitFailed, activity.ErrorText(result)
	}
	_ = d.save() // a diagnostic must not fail a clean shutdown
}
