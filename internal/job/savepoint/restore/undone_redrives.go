package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// redrivesInternally reports whether the job can have dead letters from a repartition topic.
func (r *restore) redrivesInternally() bool {
	isRepartition := func(n *graph.Node) bool { return n.Kind == graph.RepartitionSource }
	return len(r.plan.DeadLetterTopics()) > 0 && slices.ContainsFunc(r.plan.Nodes, isRepartition)
}

// reopenDeadLetters keeps the records that were redriven to repartition topics since the savepoint. It runs before those are replaced,
// so that a crash loses none. A failure is only reported, because the ACLs of a restore need not include Read on dead-letter topics.
func (r *restore) reopenDeadLetters(ctx context.Context) {
	if !r.redrivesInternally() || r.manifest.Handover != nil || r.isFork() || !r.sameCluster() {
		return
	}
	for _, name := range r.plan.DeadLetterTopics() {
		reopened := 0
		topic, err := dlq.Open(ctx, r.client, name)
		if err == nil {
			reopened, err = topic.Reopen(ctx, r.plan.App, r.manifest.Created)
		}
		if err != nil {
			fmt.Fprintf(r.job.Out, "Warning: cannot reopen the dead letters of topic %s whose redrive is undone; if any were redriven "+
				"since the savepoint, correct this, and repeat the restore with --again: %v\n", name, err)
		} else if reopened > 0 {
			fmt.Fprintf(r.job.Out, "Reopened dead letters in topic %s: %d. Once the job runs, redrive them with --%s.\n",
				name, reopened, flow.ForceFlag)
		}
	}
}
