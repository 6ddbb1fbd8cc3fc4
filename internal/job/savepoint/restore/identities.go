package restore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/sagacheck"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// checkIdentities requires consent for each call and saga that would repeat requests in a way that their receivers cannot recognize.
func (r *restore) checkIdentities(ctx context.Context) error {
	callers := r.plan.Callers()
	if len(callers) == 0 || !r.mayRepeatInput() {
		return nil
	}
	for _, n := range slices.DeleteFunc(callers, r.hasMadeNoCalls) {
		reason, err := r.identityChange(ctx, n)
		switch {
		case err != nil:
			return err
		case n.Saga != nil:
			if err := r.checkStarts(ctx, n, reason); err != nil {
				return err
			}
		case reason == "":
		case n.CallsHaveEffects():
			r.requireReplayInto(n, fmt.Sprintf("the calls of %s at %s since the savepoint can repeat with other idempotency keys, because %s",
				n.Declared(), n.Where, reason))
		default: // it may not use any keys
			r.report.note("Idempotency keys in operator %s change, because %s.", n.Declared(), reason)
		}
	}
	return nil
}

func (r *restore) requireReplayInto(n *graph.Node, consequence string) {
	accepted := slices.ContainsFunc(r.opts.ReplayInto, n.HasName)
	r.report.require(accepted, "--replay-into "+n.Declared(), "%s", consequence)
	if !accepted {
		r.report.callers = appendOnce(r.report.callers, n.Declared())
	}
}

// mayRepeatInput reports whether the job may read input that has been processed, and no earlier attempt has checked that.
func (r *restore) mayRepeatInput() bool {
	switch unfinished := r.target.control.Restoring; {
	case r.manifest.Handover != nil:
		return false
	case unfinished != nil:
		return unfinished.Savepoint != r.manifest.ID && unfinished.Savepoint != r.manifest.ReplacedBy
	case !r.sameCluster():
		return r.opts.Sources != SourcesAtStart // those topics hold only new records
	}
	return !r.isAtSavepoint(&r.target)
}

// hasMadeNoCalls reports whether the store of n shows that it has begun no call since the savepoint. MapDurable and sagas write each one
// to their changelog first, and those in the savepoint keep their keys.
func (r *restore) hasMadeNoCalls(n *graph.Node) bool {
	changelog := r.plan.ChangelogTopic(n)
	id, exists := r.target.internal[changelog]
	if !exists {
		return r.isUnsavedStore(n)
	}
	saved, _ := r.manifest.Topic(changelog)
	isUnchanged := saved.ID == id.String() && saved.ID != noTopicID && slices.Equal(saved.Ends, r.target.ends[changelog])
	return isUnchanged && (n.Saga != nil || !n.IsProcessor())
}

func (r *restore) isUnsavedStore(n *graph.Node) bool {
	return n.Store != nil && r.storedName(r.plan.ChangelogTopic(n)) == ""
}

// releasesOf returns the saved release, unless it is known to lack n, and the current one. They stand for all that have run in between.
func (r *restore) releasesOf(n *graph.Node) (releases []inventory.Control) {
	if !r.isUnsavedStore(n) {
		releases = append(releases, r.manifest.Inventory.Control)
	}
	if len(r.target.committed) > 0 || len(r.target.internal) > 0 {
		releases = append(releases, r.target.control)
	}
	return releases
}

// mayChangeKeysOf reports whether n is a processor whose keys depend on offsets in a repartition topic.
func (r *restore) mayChangeKeysOf(n *graph.Node) bool {
	if !n.IsProcessor() || n.Saga != nil {
		return false
	}
	scheme := r.plan.IdempotencyScheme(n)
	return scheme.Unavailable == "" && (scheme.ByOffset || r.plan.IdentityOf(n).Unstable != "")
}

// identityChange returns why the input of n would get other identities than it had, or "".
func (r *restore) identityChange(ctx context.Context, n *graph.Node) (string, error) {
	identity, paths := r.plan.IdentityOf(n), r.plan.IdentityPaths()
	switch {
	case identity.Unstable != "":
		return identity.Unstable, nil
	case r.isFork() && n.Saga == nil:
		return "they contain the application ID", nil
	case slices.ContainsFunc(identity.ByOffset, r.hasOtherOffsets):
		return "its input has other offsets than it had", nil
	}
	for _, release := range r.releasesOf(n) {
		for key := range identity.Paths {
			if slices.ContainsFunc(release.Identities[key], func(path string) bool { return !slices.Contains(paths[key], path) }) {
				return "a release since the savepoint had another EventID, Repartition, FlatMap, Process or MapAsync upstream of it", nil
			}
		}
	}
	return r.checkIdentifiedByOffset(ctx, n, identity.Repartitions)
}

// hasOtherOffsets reports whether a source is a copy of the saved topic in which the records have moved.
func (r *restore) hasOtherOffsets(topic string) bool {
	if r.isSavedTopic(topic) || r.opts.Sources == SourcesAtStart {
		return false
	}
	saved, _ := r.manifest.Topic(topic)
	was := r.savedOffsets(saved)
	for _, o := range r.offsets() {
		if o.Topic == topic && int(o.Partition) < len(was) && max(o.Offset, 0) != max(was[o.Partition].Offset, 0) {
			return true
		}
	}
	return false
}

// checkStarts checks the sagas that have started since the savepoint, and will start again. change is the result of identityChange.
func (r *restore) checkStarts(ctx context.Context, n *graph.Node, change string) error {
	if change == "" && time.Since(r.manifest.Created) < n.Saga.RestartLimit {
		return nil
	}
	starts, err := r.startsSinceSavepoint(ctx, n)
	if err != nil {
		return fmt.Errorf("cannot read the replies of saga %s from topic %s: %w", n.Declared(), n.Saga.Replies, err)
	}
	if change != "" && starts.LackEventID {
		r.requireReplayInto(n, fmt.Sprintf("saga %s can run its steps twice for the starts since the savepoint that have no event ID, "+
			"because %s", n.Declared(), change))
	}
	if !starts.First.IsZero() && time.Since(starts.First) >= n.Saga.RestartLimit {
		r.requireReplayInto(n, fmt.Sprintf("saga %s repeats its starts since %s, and participants take those that are older than %v for "+
			"second runs: they refuse to undo their steps, and run them again if they have deleted the results",
			n.Declared(), starts.First.UTC().Format(time.RFC3339), n.Saga.RestartLimit))
	}
	return nil
}

// startsSinceSavepoint takes the starts from the current changelog. That lacks the sagas that have expired, or all if it cannot be read,
// which recordOpenCommands reports. An old reply then stands for a start, and the saved sagas tell whether starts have an event ID.
func (r *restore) startsSinceSavepoint(ctx context.Context, n *graph.Node) (found sagacheck.Starts, err error) {
	since, knownFrom := r.manifest.Created, time.Now()
	if _, exists := r.target.internal[r.plan.ChangelogTopic(n)]; exists {
		if found, err = sagacheck.StartsSince(ctx, r.topics, n, since); err == nil {
			knownFrom = knownFrom.Add(-n.Saga.Retain)
		}
	}
	if knownFrom.Before(since) {
		return found, nil
	}
	found.LackEventID = found.LackEventID || slices.Contains(r.savedSagas.WithoutEventID, n)
	unread, err := r.unreadRanges(ctx, n.Saga.Replies)
	if err != nil {
		return found, err
	}
	for reply, err := range topicio.Scan(ctx, r.job.Client, unread) {
		if err != nil {
			return found, err
		}
		if _, _, isReply := sagacheck.CommandOf(reply); isReply && reply.Timestamp.After(since) && reply.Timestamp.Before(knownFrom) {
			found.Add(reply.Timestamp)
		}
	}
	return found, nil
}

// unreadRanges returns the offsets of a source that the restored job will read.
func (r *restore) unreadRanges(ctx context.Context, topic string) (ranges topicio.Ranges, err error) {
	err = r.retry(ctx, func() (err error) {
		ranges, err = topicio.Bounds(ctx, r.client, topicio.LastStable, topic)
		return err
	})
	for _, o := range r.offsets() {
		p := client.Partition(o.Topic, o.Partition)
		if all, ok := ranges[p]; ok {
			ranges[p] = topicio.Range{From: max(all.From, o.Offset), To: all.To}
		}
	}
	return ranges, err
}
