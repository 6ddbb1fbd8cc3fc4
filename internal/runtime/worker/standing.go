package worker

import (
	"slices"
	"time"

	"github.com/weirstream/weir/watermark"
)

// standingBehind is how far a partition must be behind others for its standing still
// to be worth a word.
const standingBehind = int64(time.Minute / time.Millisecond)

// tellOfStanding says, once, which partitions have brought nothing since this was
// last called, while windows wait for them: others that are read together with them
// are ahead. A table that seldom changes is such a one, if its changes go into windows.
func (w *Worker) tellOfStanding() {
	s := &w.silence
	stand, stood := map[input]int64{}, s.stood
	partitions := map[string][]int32{}
	for _, sub := range w.cfg.Plan.Subs {
		if s.toldStanding || !w.cfg.Plan.FeedsWindows(sub) {
			continue
		}
		ahead := watermark.None
		for _, t := range w.running {
			for _, in := range t.InputList() {
				if t.ID.Sub == sub.ID && !in.Internal && in.Watermark() != watermark.Infinite {
					ahead = max(ahead, in.Watermark())
				}
			}
		}
		for _, t := range w.running {
			if t.ID.Sub != sub.ID || ahead == watermark.None {
				continue
			}
			for _, in := range t.Standing(ahead - standingBehind) {
				at := input{in.Topic, in.Partition}
				if position, ok := stood[at]; ok && position == in.Position() {
					partitions[in.Topic] = append(partitions[in.Topic], in.Partition)
				}
				stand[at] = in.Position()
			}
		}
	}
	s.stood = stand
	for topic, list := range partitions {
		s.toldStanding = true
		slices.Sort(list)
		w.cfg.Log.Warn("windows wait for partitions that have had no new records for a while: "+
			"let them be left out with watermark.Strategy.Idle, "+
			"as in stream.Watermarks(watermark.Bounded(5*time.Second).Idle(30*time.Second))", "topic", topic, "partitions", list)
	}
}
