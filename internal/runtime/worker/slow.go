package worker

import (
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// slowRecord is what a record takes, on average, where that is worth a word: if
// more wait, they wait for a user's function.
const slowRecord = 5 * time.Millisecond

// A slowness is how a worker finds out which functions are slow.
type slowness struct {
	watch *flow.Stopwatch // what tasks measure with; nil while none is slow
	since time.Time       // when that began
	next  time.Time       // when it may begin again
}

// watchFor is how long functions are measured, and a tenth of how long they are
// not after that.
const watchFor = 10 * time.Second

// enough is for how many records functions are measured if none turns out to be slow:
// to look at the clock for each call costs as much as a fast function. What took long
// then was the machine, and functions may be measured again soon.
const enough = 1000

// slow notes what so many records or results took, while others waited or not. If
// that was long, functions are measured from now on, until it is known which take so
// long.
func (w *Worker) slow(n int, took time.Duration, others bool) {
	s := &w.pace.slow
	if s.watch != nil {
		s.watch.Did(n)
	}
	switch {
	case !others:
	case s.watch != nil:
		w.nameSlow(time.Now())
	case took/time.Duration(max(n, 1)) >= slowRecord:
		if now := time.Now(); now.After(s.next) {
			s.watch, s.since = flow.NewStopwatch(time.Now), now
		}
	}
}

// late notes that tasks took so long that a transaction could have timed out.
func (w *Worker) late(took time.Duration) {
	if w.cfg.Client.Transactional && took > w.cfg.Client.TransactionTimeout/4 {
		w.pace.holds, w.pace.long = true, true
	}
}

// nameSlow says which functions are slow, once it is known, and once in an instance.
func (w *Worker) nameSlow(now time.Time) {
	s, named := &w.pace.slow, false
	for _, slow := range s.watch.Slow(slowRecord) {
		n := w.cfg.Plan.Nodes[slow.Node]
		if !w.cfg.Told.first(slowFunction, n.Name, "") {
			continue
		}
		named = true
		w.cfg.Log.Warn("a function is slow, and records wait for it", "worker", w.cfg.Client.Instance, "operator", n.Name, "made_at", n.Where,
			"per_record", slow.Each.Round(time.Millisecond), "hint", faster(n))
	}
	switch {
	case named || now.Sub(s.since) >= watchFor:
		s.watch, s.next = nil, now.Add(10*watchFor)
	case s.watch.Records() >= enough && len(s.watch.Slow(slowRecord)) == 0:
		s.watch, s.next = nil, now.Add(watchFor)
	}
}

// faster says what helps where the functions of an operator are slow.
func faster(n *graph.Node) string {
	const more = "more partitions share the work, among as many Workers"
	switch {
	case n.HoldsBack:
		return "let more calls run at once; those of one key run one after the other"
	case n.Kind == graph.Stateless && !n.LooksUp:
		return "if it waits for something, MapAsync makes many calls at once; " + more
	}
	return "if it waits for something, let a MapAsync in front of it or behind it do that, which makes many calls at once; " + more
}
