package restore

import (
	"context"

	"github.com/weirstream/weir/internal/job/sagacheck"
)

// checkSagas names the saved sagas that cannot follow the job's definitions. They become stuck without harm, which is no reason to block
// a recovery. A deployment has checked the sagas of its handover.
func (r *restore) checkSagas(ctx context.Context) error {
	if r.manifest.Handover != nil {
		return nil
	}
	r.noteSagaReplies()
	found, err := sagacheck.Saved(ctx, r.saved, r.comparison)
	for _, problem := range found.Problems {
		r.report.note("Sagas will become stuck: %s", problem)
	}
	for _, warning := range found.Warnings {
		r.report.note("%s", warning)
	}
	return err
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
