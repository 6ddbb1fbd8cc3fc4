package worker

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// silentAfter is how long windows may wait for partitions without records
// before that is said, unless Config says otherwise.
const silentAfter = 30 * time.Second

// A silence is what a worker knows of why results may be missing without an error:
// partitions without records, which hold windows open for ever where no idle
// timeout was set; and keys that do not meet.
type silence struct {
	places       places
	last         time.Time       // when it was looked at
	stood        map[input]int64 // partitions that held event time back then, and their positions
	toldStanding bool
	flying       atomic.Bool
	told         atomic.Bool // once is enough
}

// tellOfSilence says which partitions windows wait for, if other partitions
// have records.
func (w *Worker) tellOfSilence() {
	now := time.Now()
	w.tellOfPlaces(now)
	s := &w.silence
	if s.told.Load() || now.Sub(s.last) < cmp.Or(w.cfg.SilentAfter, silentAfter) {
		return
	}
	first := s.last.IsZero()
	if s.last = now; first {
		return
	}
	w.tellOfStanding()
	silent, topics := w.silent()
	if len(silent) == 0 || !s.flying.CompareAndSwap(false, true) {
		return
	}
	ctx, cancel := context.WithTimeout(w.lasting, 10*time.Second)
	go func() {
		defer cancel()
		defer s.flying.Store(false)
		ends, err := w.cfg.Admin.ListEndOffsets(ctx, topics...)
		holds := false
		ends.Each(func(e kadm.ListedOffset) { holds = holds || e.Err == nil && e.Offset > 0 })
		if err != nil || !holds {
			return // nothing is there to be waited with, or asked again later
		}
		s.told.Store(true)
		for topic, partitions := range silent {
			w.cfg.Log.Warn("windows wait for partitions that have no records: let them be left out with watermark.Strategy.Idle, "+
				"as in stream.Watermarks(watermark.Bounded(5*time.Second).Idle(30*time.Second))", "topic", topic, "partitions", partitions)
		}
	}()
}

// silent returns the partitions without records that windows wait for, and the
// topics that are read together with them.
func (w *Worker) silent() (partitions map[string][]int32, topics []string) {
	partitions = map[string][]int32{}
	for _, t := range w.running {
		sub := w.cfg.Plan.Subs[t.ID.Sub]
		silent := t.Silent()
		if len(silent) == 0 || !w.cfg.Plan.FeedsWindows(sub) {
			continue
		}
		for _, in := range silent {
			partitions[in.Topic] = append(partitions[in.Topic], in.Partition)
		}
		for _, n := range sub.Sources {
			if n.Kind == graph.Source && !slices.Contains(topics, n.Topic) {
				topics = append(topics, n.Topic)
			}
		}
	}
	for _, list := range partitions {
		slices.Sort(list)
	}
	return partitions, topics
}
