package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/sagacheck"
)

// checkSagas names the saved sagas that cannot follow the job's definitions. They become stuck without harm, which is no reason to block
// a recovery. A deployment has checked the sagas of its handover.
func (r *restore) checkSagas(ctx context.Context) error {
	if r.manifest.Handover != nil {
		return nil
	}
	r.noteSagaReplies()
	r.noteMissingSagas()
	found, err := sagacheck.Saved(ctx, r.saved, r.comparison)
	for _, problem := range found.Problems {
		r.report.note("Sagas will become stuck: %s", problem)
	}
	for _, warning := range found.Warnings {
		r.report.note("%s", warning)
	}
	return err
}

// noteMissingSagas names the sagas whose open commands cannot be recorded. The loss of a changelog is a reason for a restore, so it must
// not block one.
func (r *restore) noteMissingSagas() {
	if r.target.control.Restoring != nil || r.isAtSavepoint(&r.target) {
		return
	}
	for _, n := range r.plan.Sagas() {
		changelog := r.plan.ChangelogTopic(n)
		if _, exists := r.target.internal[changelog]; !exists && r.storedName(changelog) != "" {
			r.report.note("The open commands of saga %s are unknown, because topic %s does not exist. %s", n.Declared(), changelog, checkCommands)
		}
	}
}

const checkCommands = "If its steps have changed since the savepoint, check its participants for commands without a reply."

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
			fmt.Fprintf(r.job.Out, "Warning: cannot read the open commands of saga %s from topic %s: %v. %s\n",
				n.Declared(), changelog, err, checkCommands)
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
