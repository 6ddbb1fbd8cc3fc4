package worker

import (
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// slowRecord is the average time per record at which a user function counts as slow.
const slowRecord = 5 * time.Millisecond

// slowProfile is the state of the on-demand profiling that identifies slow user functions.
type slowProfile struct {
	watch *flow.Stopwatch // nil unless profiling is active
	since time.Time       // when profiling started
	next  time.Time       // earliest time at which profiling may start again
}

// profileDuration is the maximum length of a profiling period. A pause ten times as long follows it.
const profileDuration = 10 * time.Second

// profileRecords is the number of records after which profiling stops early if no function is slow, because timing a
// call costs as much as a fast function. The delay then came from the machine, so profiling may restart sooner.
const profileRecords = 1000

// detectSlow records the duration of n records or results. If they were slow while more work was waiting, it starts
// profiling.
func (p *pace) detectSlow(n int, took time.Duration, backlogged bool) {
	s := &p.profile
	if s.watch != nil {
		s.watch.AddRecords(n)
	}
	switch {
	case !backlogged:
	case s.watch != nil:
		p.logSlowFunctions(time.Now())
	case took/time.Duration(max(n, 1)) >= slowRecord:
		if now := time.Now(); now.After(s.next) {
			s.watch, s.since = flow.NewStopwatch(time.Now), now
		}
	}
}

// checkOverrun forces a commit and enables output buffering if work took long enough to risk a transaction timeout.
func (p *pace) checkOverrun(took time.Duration) {
	if p.cfg.Client.Transactional && took > p.cfg.Client.TransactionTimeout/4 {
		p.bufferOutput, p.overran = true, true
	}
}

// logSlowFunctions warns about each slow function once per instance, and stops profiling when it has a result.
func (p *pace) logSlowFunctions(now time.Time) {
	s, logged := &p.profile, false
	for _, slow := range s.watch.Slow(slowRecord) {
		n := p.cfg.Plan.Nodes[slow.Node]
		if !p.cfg.LogOnce.first(warnSlowFunction, n.Name, "") {
			continue
		}
		logged = true
		p.cfg.Log.Warn("a slow user function is limiting throughput", "worker", p.cfg.Client.Instance, "operator", n.Name, "made_at", n.Where,
			"per_record", slow.Each.Round(time.Millisecond), "hint", speedupHint(n))
	}
	switch {
	case logged || now.Sub(s.since) >= profileDuration:
		s.watch, s.next = nil, now.Add(10*profileDuration)
	case s.watch.Records() >= profileRecords && len(s.watch.Slow(slowRecord)) == 0:
		s.watch, s.next = nil, now.Add(profileDuration)
	}
}

// speedupHint returns advice for an operator whose function is slow.
func speedupHint(n *graph.Node) string {
	const more = "add partitions and Workers to increase parallelism"
	switch {
	case n.Buffers():
		return "allow more concurrent calls; calls for the same key run sequentially"
	case n.Kind == graph.Stateless && !n.LooksUp():
		return "if the function blocks on I/O, use MapAsync to run calls concurrently; " + more
	}
	return "if the function blocks on I/O, move the I/O to a MapAsync upstream or downstream, which runs calls concurrently; " + more
}
