package worker

import (
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// minStallLagMs is how far a partition's watermark must lag behind other partitions before a stall is logged.
const minStallLagMs = int64(time.Minute / time.Millisecond)

// warnOfStalled warns once about partitions that have had no records since the previous call and keep windows open
// while other partitions advance. A typical cause is a rarely updated table upstream of a window.
func (d *diagnostics) warnOfStalled(running []*task.Task) {
	current, previous := map[input]int64{}, d.stalledAt
	partitions := map[string][]int32{}
	for _, sub := range d.cfg.Plan.Subs {
		if d.warnedStalled || !d.cfg.Plan.FeedsWindows(sub) {
			continue
		}
		ahead := eventtime.None
		for _, t := range running {
			for _, in := range t.InputList() {
				if t.ID.Sub == sub.ID && !in.Internal && in.Watermark() != eventtime.Infinite {
					ahead = max(ahead, in.Watermark())
				}
			}
		}
		for _, t := range running {
			if t.ID.Sub != sub.ID || ahead == eventtime.None {
				continue
			}
			for _, in := range t.StalledInputs(ahead - minStallLagMs) {
				at := input{in.Topic, in.Partition}
				if position, ok := previous[at]; ok && position == in.Position() {
					partitions[in.Topic] = append(partitions[in.Topic], in.Partition)
				}
				current[at] = in.Position()
			}
		}
	}
	d.stalledAt = current
	for topic, list := range partitions {
		d.warnedStalled = true
		slices.Sort(list)
		d.cfg.Log.Warn("windows cannot close because partitions without recent records hold back the watermark; set an idle "+
			"timeout with "+remedy.IdleExample.In(d.cfg.Plan.Language()), "topic", topic, "partitions", list)
	}
}
