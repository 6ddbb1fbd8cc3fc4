package restore

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
)

// sinkTopics lists the topics that the job writes results to, and reports whether it also chooses topics at run time.
func (r *restore) sinkTopics() (names []string, routes bool) {
	for _, n := range r.plan.Nodes {
		if n.Kind == graph.Sink && n.Topic != "" && !n.ServesEdits() {
			names = appendOnce(names, n.Topic)
		}
		routes = routes || n.Kind == graph.Sink && n.Topic == ""
	}
	return names, routes
}

// checkOutputs requires the operator's consent if sink topics would receive results a second time.
func (r *restore) checkOutputs(ctx context.Context) error {
	const flag = "--replay-outputs"
	if r.manifest.Handover != nil {
		return nil
	}
	names, routes := r.sinkTopics()
	if !r.sameCluster() {
		r.report.note("Results that the application wrote on the original cluster after the savepoint will be produced again here.")
		return nil
	}
	shared := slices.DeleteFunc(names, func(name string) bool {
		t, _ := r.manifest.Topic(name)
		return !t.Sink || !r.isSavedTopic(name)
	})
	if r.isFork() {
		if routes {
			shared = append(shared, "that Route chooses")
		}
		if len(shared) > 0 {
			r.report.require(r.opts.ReplayOutputs, flag, "applications %s and %s would both write the sink topics %s, unless the job is "+
				"given other topics", r.manifest.App, r.plan.App, strings.Join(shared, ", "))
		}
		return nil
	}
	ends, err := r.listOffsets(ctx, r.ends.ListEndOffsets, shared...)
	if err != nil {
		return err
	}
	grown := slices.DeleteFunc(shared, func(name string) bool {
		t, _ := r.manifest.Topic(name)
		// Participants also reply to a stopped application, which has then written nothing that it would repeat.
		return sum(ends[name]) <= sum(t.Ends) || r.plan.IsReplyTopic(name) && r.isAtSavepoint(&r.target)
	})
	if routes && r.target.movedFrom(r.manifest.Offsets) {
		grown = append(grown, "that Route chooses")
	}
	if len(grown) > 0 {
		r.report.require(r.opts.ReplayOutputs, flag, "the sink topics %s have grown since the savepoint; they keep those records and "+
			"will receive all later results again, and keys that are not written again keep their present values", strings.Join(grown, ", "))
	}
	return nil
}

func sum(offsets []int64) (total int64) {
	for _, o := range offsets {
		total += o
	}
	return total
}

// noteLimits lists the remaining effects that a restore cannot undo.
func (r *restore) noteLimits() {
	has := func(f func(*graph.Node) bool) bool { return slices.ContainsFunc(r.plan.Nodes, f) }
	if !r.hasNothingNew(&r.target) && has(func(n *graph.Node) bool { return n.Policy != nil && n.Policy.Action == flow.DeadLetter }) {
		r.report.note("Records that became dead letters after the savepoint are read again, and get new dead letters if they fail. " +
			"Redrives of the earlier ones are dropped, and those to repartition topics since the savepoint are undone. " +
			"Their dead letters are reopened, unless retention or a purge has deleted them.")
	}
	if stale := r.staleSinks(); len(stale) > 0 {
		r.report.note(`A backfill has corrected these sinks since the savepoint: %s. The application does not start until "streamrun deploy" `+
			"has made them equal to the restored tables.", strings.Join(stale, ", "))
	}
	if r.isFork() && r.redrivesInternally() {
		r.report.note("The fork never receives the dead letters of repartition topics that were open at the savepoint. If there " +
			"are any, redrive them, and take a new savepoint.")
	}
	if has((*graph.Node).HasWallClockTimers) {
		r.report.note("Wall-clock timers that fell due since %s fire as soon as the application starts.",
			r.manifest.Created.UTC().Format(time.RFC3339))
	}
	switch {
	case r.isFork() || !r.sameCluster():
		r.report.note("Idempotency keys contain the application ID and source offsets, so they change: external calls can repeat.")
	case has(r.mayChangeKeysOf):
		r.report.note("Idempotency keys can change in processors downstream of repartition topics, so external calls made there can repeat.")
	}
}
