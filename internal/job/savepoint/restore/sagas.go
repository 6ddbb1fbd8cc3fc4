package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/sagacheck"
	"github.com/weirstream/weir/internal/kafka/client"
)

// checkSagas names the saved sagas that cannot follow the job's definitions. They become stuck without harm, which is no reason to block
// a recovery. A deployment has checked the sagas of its handover.
func (r *restore) checkSagas(ctx context.Context) error {
	if r.manifest.Handover != nil {
		return nil
	}
	r.noteSagaReplies()
	r.noteMissingSagas()
	found, err := sagacheck.Saved(ctx, r.plan, r.saved, r.comparison)
	r.savedSagas = found
	for _, problem := range found.Problems {
		r.report.note("Sagas will become stuck: %s", problem)
	}
	for _, warning := range found.Warnings {
		r.report.note("%s", warning)
	}
	return err
}

// noteMissingSagas names the sagas whose open commands cannot be recorded. That does harm only if other steps have run since the savepoint,
// and one of their commands is never answered. Nothing shows that, and a lost changelog is a reason for a restore, so it blocks none.
func (r *restore) noteMissingSagas() {
	if r.target.control.Restoring != nil || r.isAtSavepoint(&r.target) {
		return
	}
	for _, n := range r.plan.Sagas() {
		changelog := r.plan.ChangelogTopic(n)
		if _, exists := r.target.internal[changelog]; !exists && r.storedName(changelog) != "" {
			r.report.note("%s", unknownCommands(n, "topic "+changelog+" does not exist"))
		}
	}
}

const checkParticipants = "One that the restored steps do not send again is never undone, so if other steps have run since the " +
	"savepoint, check their participants for commands without a reply."

func unknownCommands(n *graph.Node, cause string) string {
	return fmt.Sprintf("Warning: the open commands of saga %s are unknown, because %s. %s%s",
		n.Declared(), cause, checkParticipants, unknownSagaIDs(n))
}

// recordOpenCommands writes the unanswered commands of the replaced sagas to their reply topics. Such a command may have taken effect,
// and a restored saga that decides differently would not know of it. Repeated records do no harm.
func (r *restore) recordOpenCommands(ctx context.Context) error {
	if r.target.control.Restoring != nil { // the unfinished restore has written them
		return nil
	}
	r.openCommands = map[*graph.Node][]*kgo.Record{}
	for _, n := range r.plan.Sagas() {
		changelog := r.plan.ChangelogTopic(n)
		if _, exists := r.target.internal[changelog]; !exists || r.isAtSavepoint(&r.target) {
			continue
		}
		var records []*kgo.Record
		err := r.retry(ctx, func() (err error) {
			records, err = sagacheck.OpenCommands(ctx, r.topics, n, changelog)
			return err
		})
		// The restore must not replace the only record of the commands while that is intact. A handover has the current sagas.
		isIntact := client.IsTransient(err) || errors.Is(err, kerr.TopicAuthorizationFailed)
		if isIntact && !r.opts.AcceptGap && r.manifest.Handover == nil {
			return fmt.Errorf("cannot read the open commands of saga %s (those that await a reply) from its changelog topic: %w; try "+
				"again when the topic is available and the restore has Read on it, or if the topic is lost, run streamrun restore with %s",
				n.Declared(), err, acceptGap)
		}
		if err != nil { // a corrupt changelog may be the reason for the restore
			fmt.Fprintln(r.job.Out, unknownCommands(n, fmt.Sprintf("topic %s cannot be read (%v)", changelog, err)))
		}
		r.openCommands[n] = records
		err = r.produceReplies(ctx, records)
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			err = r.checkUnrecordedCommands(n)
		}
		if err != nil {
			return fmt.Errorf("cannot record the open commands of saga %s (those that await a reply) in its reply topic %s: %w",
				n.Declared(), n.Saga.Replies, err)
		}
	}
	return nil
}

func (r *restore) produceReplies(ctx context.Context, records []*kgo.Record) error {
	const batchSize = 10_000
	for _, record := range records {
		record.Partition = flow.Murmur2.Place(record.Key, r.topics.Catalog.Known(record.Topic).Partitions)
	}
	for batch := range slices.Chunk(records, batchSize) {
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		err := r.client.ProduceSync(limited, batch...).FirstErr()
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// checkUnrecordedCommands lets a restore continue without Write on a reply topic, unless the job cannot send an open command again.
func (r *restore) checkUnrecordedCommands(n *graph.Node) error {
	for _, sent := range r.openCommands[n] {
		if _, step, _ := sagacheck.CommandOf(sent); !slices.Contains(n.Saga.Steps, step) {
			return fmt.Errorf("the saga of key %s has sent step %s, which this release lacks, so nothing would undo it; grant Write on "+
				"the saga's reply topic, where the restore must record that step: %w",
				flow.Text(sent.Key), step, kerr.TopicAuthorizationFailed)
		}
	}
	fmt.Fprintf(r.job.Out, "Warning: the open commands of saga %s are not recorded, because the restore lacks Write on topic %s. %s\n",
		n.Declared(), n.Saga.Replies, checkParticipants)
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
