package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/kafka/client"
)

// Watch detects topics that are deleted, recreated or given more partitions while the application runs. The client
// would keep using the old topic ID or ignore the new partitions, so the application would stall or miss records while
// appearing healthy.
type Watch struct {
	Every time.Duration // WatchEvery unless set

	manager *Manager
	layout  *Layout
	ids     map[string]kadm.TopicID
}

// WatchEvery is the default interval between metadata checks.
const WatchEvery = 5 * time.Second

// confirmations is the number of consecutive checks that must show a change, because a restarted broker may serve stale
// metadata.
const confirmations = 3

// Watch returns a Watch for the topics that Prepare validated or created.
func (k *Manager) Watch(l *Layout) *Watch {
	w := &Watch{manager: k, layout: l, ids: map[string]kadm.TopicID{}}
	for _, name := range slices.AppendSeq(k.userTopics(), maps.Keys(l.Counts)) {
		w.ids[name] = k.Catalog.ID(name)
	}
	for _, n := range k.Plan.Nodes {
		if n.Matched { // topics matched by a pattern may come and go; see Match
			delete(w.ids, n.Topic)
		}
	}
	return w
}

// Run polls topic metadata until ctx is done, or returns an error that describes a confirmed change.
func (w *Watch) Run(ctx context.Context) error {
	every := cmp.Or(w.Every, WatchEvery)
	next := time.NewTimer(every)
	defer next.Stop()
	for seen := 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-next.C:
		}
		found, err := w.list(ctx)
		if err != nil { // the workers report broker outages
			next.Reset(every)
			continue
		}
		change := w.changed(found)
		if change == nil {
			seen = 0
			next.Reset(every)
			continue
		}
		if seen++; seen == confirmations {
			return change
		}
		next.Reset(min(every, time.Second))
	}
}

// Check is like Run, but looks only once. It returns nil if the brokers do not answer.
func (w *Watch) Check(ctx context.Context) error {
	found, err := w.list(kadm.WithAuthorizedOps(ctx)) // bypasses the client's cache, which may be older than the change
	if err != nil {
		return nil
	}
	return w.changed(found)
}

func (w *Watch) list(ctx context.Context) (kadm.TopicDetails, error) {
	return w.manager.Admin.ListTopics(ctx, slices.Sorted(maps.Keys(w.ids))...)
}

// changed returns an error for each topic that has changed since startup. It reports resumable growth only if no change is fatal.
func (w *Watch) changed(found kadm.TopicDetails) error {
	var errs, resumable []error
	for _, t := range found.Sorted() {
		switch was, ours := w.layout.Counts[t.Topic]; {
		case errors.Is(t.Err, kerr.UnknownTopicOrPartition):
			errs = append(errs, fmt.Errorf("topic %s was deleted while the application was running: %s", t.Topic, w.deletionRemedy(t.Topic)))
		case t.Err != nil: // transient; checked again in the next round
		case client.Recreated(w.ids[t.Topic], t.ID):
			errs = append(errs, fmt.Errorf("topic %s was deleted and recreated while the application was running (its ID "+
				"changed from %v to %v): %s",
				t.Topic, w.ids[t.Topic], t.ID, w.deletionRemedy(t.Topic)))
		case ours && int32(len(t.Partitions)) != was:
			if grown := w.growth(t.Topic, int32(len(t.Partitions))); grown.Resumable {
				resumable = append(resumable, grown)
			} else {
				errs = append(errs, grown)
			}
		}
	}
	return cmp.Or(errors.Join(errs...), errors.Join(resumable...))
}

// deletionRemedy returns the advice for a deleted topic.
func (w *Watch) deletionRemedy(topic string) string {
	if _, ours := w.layout.Counts[topic]; ours {
		return "committed offsets and state refer to deleted records" + remedy.List(
			`to keep the state, run "streamrun restore" with a savepoint`,
			"to discard it, reset the application, then start it",
		)
	}
	return "its records are lost; make sure that the topic exists, then restart the application to continue from the committed offsets"
}
