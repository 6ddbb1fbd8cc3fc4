package restore

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/job/sagacheck"
)

// checkSagas names the saved sagas that cannot follow the job's definitions. They become stuck without harm, which is no reason to block
// a recovery. A deployment has checked the sagas of its handover.
func (r *restore) checkSagas(ctx context.Context) error {
	if r.manifest.Handover != nil {
		return nil
	}
	r.noteSagaReplies()
	r.checkMissingSagas()
	found, err := sagacheck.Saved(ctx, r.saved, r.comparison)
	for _, problem := range found.Problems {
		r.report.note("Sagas will become stuck: %s", problem)
	}
	for _, warning := range found.Warnings {
		r.report.note("%s", warning)
	}
	return err
}

// checkMissingSagas handles the sagas whose open commands cannot be recorded. If the application has lost its changelog, nothing shows
// which definitions have run since the savepoint. A fork or another cluster never had one, and with the saved steps sends the same
// commands.
func (r *restore) checkMissingSagas() {
	if r.target.control.Restoring != nil || r.isAtSavepoint(&r.target) {
		return
	}
	isElsewhere := r.isFork() || !r.sameCluster()
	for _, n := range r.plan.Sagas() {
		changelog := r.plan.ChangelogTopic(n)
		switch _, exists := r.target.internal[changelog]; {
		case exists, r.storedName(changelog) == "":
		case isElsewhere && r.hasSavedSteps(n):
			r.report.note("Saga %s has the steps of the savepoint. If the original application has run other steps since, check their "+
				"participants for commands without a reply.", n.Declared())
		default:
			r.report.require(r.opts.AcceptGap, acceptGap, unknownCommands, n.Declared(), "topic "+changelog+" does not exist")
		}
	}
}

const unknownCommands = "the open commands of saga %s are unknown, because %s: one that the restored steps do not send again is never " +
	"undone, so restore with the release that ran last, or settle the commands without a reply at their participants"

// hasSavedSteps reports whether the savepoint is known to have the steps and the pivot of the saga n.
func (r *restore) hasSavedSteps(n *graph.Node) bool {
	var saved describe.Topology
	if json.Unmarshal(r.manifest.Topology, &saved) != nil { // the release was unknown
		return false
	}
	pivot := ""
	if n.Saga.Pivot < len(n.Saga.Steps) {
		pivot = n.Saga.Steps[n.Saga.Pivot]
	}
	return slices.ContainsFunc(saved.Sagas(), func(s describe.Saga) bool {
		return n.HasName(s.Name) && slices.Equal(s.Steps, n.Saga.Steps) && s.Pivot == pivot
	})
}

// recordOpenCommands writes the unanswered commands of the replaced sagas to their reply topics. Such a command may have taken effect,
// and a restored saga that decides differently would not know of it. Repeated records do no harm.
func (r *restore) recordOpenCommands(ctx context.Context) error {
	const batchSize = 10_000
	if r.target.control.Restoring != nil { // the unfinished restore has written them
		return nil
	}
	for _, n := range r.plan.Sagas() {
		changelog, replies := r.plan.ChangelogTopic(n), n.Saga.Replies
		if _, exists := r.target.internal[changelog]; !exists || r.isAtSavepoint(&r.target) {
			continue
		}
		records, err := sagacheck.OpenCommands(ctx, r.topics, n, changelog)
		if err != nil { // a corrupt changelog may be the reason for the restore
			problem := fmt.Sprintf(unknownCommands, n.Declared(), fmt.Sprintf("topic %s cannot be read (%v)", changelog, err))
			if !r.opts.AcceptGap && r.manifest.Handover == nil { // a handover has the current sagas
				return fmt.Errorf("%s; to accept that, run streamrun restore with %s", problem, acceptGap)
			}
			fmt.Fprintf(r.job.Out, "Warning: %s.\n", problem)
		}
		for _, record := range records {
			record.Partition = flow.Murmur2.Place(record.Key, r.topics.Catalog.Known(replies).Partitions)
		}
		for batch := range slices.Chunk(records, batchSize) {
			limited, cancel := context.WithTimeout(ctx, requestTimeout)
			err := r.client.ProduceSync(limited, batch...).FirstErr()
			cancel()
			if err != nil {
				return fmt.Errorf("cannot record the open commands of saga %s in topic %s, on which a restore needs Write: %w",
					n.Declared(), replies, err)
			}
		}
	}
	return nil
}

// noteSagaReplies says what becomes of the decisions that sagas have made since the savepoint. Only their reply topics record those.
func (r *restore) noteSagaReplies() {
	for _, n := range r.plan.Sagas() {
		name, topic := n.Declared(), n.Saga.Replies
		switch saved, _ := r.manifest.Topic(topic); {
		case r.storedName(r.plan.ChangelogTopic(n)) == "":
		case !saved.Source || !r.isSavedTopic(topic):
			r.report.note("Saga %s repeats its decisions since the savepoint only if topic %s holds all later records of the saved reply "+
				"topic. Otherwise, a saga that was canceled or timed out since then continues. If a start has no event ID and is read "+
				"again at another offset, its steps run twice.", name, topic)
		case r.isFork():
			r.report.note("Saga %s shares reply topic %s with application %s. While both run, each acts on the timeouts and call results "+
				"of the other, so stop the original or give the fork its own reply topic.", name, topic, r.manifest.App)
		case !r.isAtSavepoint(&r.target):
			r.report.note("Saga %s reads topic %s again and repeats its decisions. Its commands are sent again with the same IDs.", name, topic)
		}
	}
}
