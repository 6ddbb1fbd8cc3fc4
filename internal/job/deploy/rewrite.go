package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/backfill"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// errNoCut reports that the application has stopped at a point from which it cannot be handed over.
var errNoCut = errors.New("the deployed release has stopped at a point from which this release cannot continue")

// stopAndSave performs step 3, and writes the handover if there is to be one.
func (d *deployment) stopAndSave(ctx context.Context) (location string, _ error) {
	if _, err := d.awaitLowLag(ctx); err != nil {
		return "", err
	}
	if err := d.follow(ctx); err != nil {
		return "", err
	}
	wasRunning, err := d.drainAndStop(ctx)
	if err == nil {
		err = d.confirmPlan(ctx)
	}
	if err == nil && !d.job.ExactlyOnce {
		err = d.backUp(ctx)
	}
	if err != nil || !d.mustRewrite() {
		return "", err
	}
	d.report(ctx, "rewrite", "saving the stores that change")
	handover, err := d.writeHandover(ctx, d.opts.Dest)
	if wasRunning && (errors.Is(err, take.ErrNotDrained) || errors.Is(err, backfill.ErrMismatch)) {
		return "", fmt.Errorf("%w: %w", errNoCut, err)
	} else if err != nil {
		return "", err
	}
	return handover.Location, d.reach(AfterHandover)
}

// confirmPlan compares again, now that the state is at rest. A store may have got its first rows or an edit, a saga may have
// reached a removed step, or another release may have started.
func (d *deployment) confirmPlan(ctx context.Context) error {
	var now *releasecheck.Comparison
	if err := d.retry(ctx, func() (err error) { now, err = d.topics.Compare(ctx); return err }); err != nil {
		return err
	}
	if err := d.retry(ctx, func() error { return d.sagas.Check(ctx, d.topics, now) }); err != nil {
		return err
	}
	if err := d.retry(ctx, func() error { return backfill.Check(ctx, d.topics, now) }); err != nil || now.Err() != nil {
		return cmp.Or(err, now.Err())
	}
	if (now.Backfill != nil || d.side != nil) && !backfill.HasBegun(d.topics.Plan, now) {
		return errors.New("another release has started, or a source has gained partitions, since the deployment was planned; deploy again")
	}
	d.comparison = now
	return nil
}

// writeHandover saves what the release changes under dest, together with the results of the backfill.
func (d *deployment) writeHandover(ctx context.Context, dest string) (*savepoint.Savepoint, error) {
	cut, err := d.cut(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = cut.Delete(ctx) }() // the scratch space is removed in the end
	m := cut.Manifest
	handover, err := savepoint.CreateHandover(dest, m.ID)
	if err != nil {
		return nil, err
	}
	_, err = savepoint.WriteEach(ctx, m.Files, func(ctx context.Context, f savepoint.File) (savepoint.File, error) {
		return handover.CopyFile(ctx, cut, f, f.Topic)
	})
	if err == nil && d.side != nil {
		err = d.side.Merge(ctx, handover, m, d.alignment.UntilMs)
	}
	if err == nil {
		err = handover.Commit(ctx, m)
	}
	if err != nil {
		_ = handover.Delete(context.WithoutCancel(ctx)) // nothing refers to it
	}
	return handover, err
}

// cut saves the topics that the release converts. The manifest lacks those that it gives up or fills.
func (d *deployment) cut(ctx context.Context) (*savepoint.Savepoint, error) {
	var replaced []string
	opts := d.takeOptions()
	opts.Drain, opts.Handover = d.mustDrain(), &savepoint.Handover{Backup: d.lease.current().Backup}
	for _, c := range d.comparison.Changes {
		isReplaced := c.Topic == "" || c.Action == releasecheck.Backfilled
		if isReplaced {
			replaced = append(replaced, c.Stored)
		}
		if c.Role == inventory.Changelog && (isReplaced || d.staysInPlace(c)) {
			opts.Handover.InPlace = append(opts.Handover.InPlace, c.Stored)
		}
	}
	cut, err := take.Take(ctx, d.quietJob(), opts)
	if errors.Is(err, take.ErrNotDrained) || err == nil && hasQueuedEdits(cut.Manifest) {
		err = fmt.Errorf("application %s is %w: this release cannot take over its records in flight or queued edits (unprocessed records "+
			"in repartition topics, or manual changes to tables that are not applied yet); %s",
			d.job.Plan.App, take.ErrNotDrained, remedy.RunToDrain.In(d.job.Plan.Language()))
		if d.undone != nil {
			err = fmt.Errorf("%w\nOr, %s", err, remedy.ReplayOutputs.In(remedy.Go, ""))
		}
	}
	if err != nil {
		return nil, err
	}
	for topic, revision := range d.undoneRevisions() {
		entry := cut.Manifest.Inventory.Topics[topic]
		entry.Revision = revision
		cut.Manifest.Inventory.Topics[topic] = entry
	}
	for _, sink := range d.undoneCorrections() {
		inv, key := cut.Manifest.Inventory, inventory.SinkKey(sink)
		inv.Outline.Sinks[key], inv.StaleSinks = sink.Backfill.Revision, append(inv.StaleSinks, key)
	}
	for _, topic := range replaced {
		cut.Manifest.Remove(topic)
	}
	return cut, nil
}

// hasQueuedEdits reports whether an editable table has edits to apply. A restore deletes their topic.
func hasQueuedEdits(m *savepoint.Manifest) bool {
	return slices.ContainsFunc(m.Offsets, func(o savepoint.Offset) bool {
		t, _ := m.Topic(o.Topic)
		return slices.Contains(m.Inventory.Edits, o.Topic) && !t.Former && max(o.Offset, 0) < t.Ends[o.Partition]
	})
}

// staysInPlace reports whether the deployment amounts to a restart for a store: its rows stay as they are, and its task still reads the
// topic that has placed them, whose offsets say which windows it has closed.
func (d *deployment) staysInPlace(store releasecheck.Change) bool {
	if store.Action != releasecheck.Kept && store.Action != releasecheck.Renamed {
		return false
	}
	if d.undone != nil && !store.Erase.IsZero() { // the next release may add the same names again
		return false
	}
	plan, join := d.topics.Plan, store.Node.Rows.ForeignJoin
	renumbered := join != nil && slices.ContainsFunc(d.comparison.Changes, func(c releasecheck.Change) bool {
		return c.Action == releasecheck.Rekeyed && c.Node.Rows.ForeignJoin == join
	})
	source, _, _ := plan.KeySource(store.Node)
	return !renumbered && slices.Contains(d.deployed.InputsOf(store.Stored), plan.TopicOf(source))
}

// restoreHandover completes the deployment, and deletes what it no longer needs.
func (d *deployment) restoreHandover(ctx context.Context, location string) error {
	d.report(ctx, "rewrite", "writing the stores that change")
	if err := d.restore(ctx, restore.Options{Savepoint: location, Execute: true}); err != nil {
		return err
	}
	handover, err := savepoint.Open(ctx, location)
	if err == nil && handover.Manifest.Handover != nil {
		err = handover.Delete(ctx)
	}
	if err != nil {
		d.job.Log.Warn("cannot delete the temporary savepoint of the deployment", "error", err)
	}
	side := d.control.SideRun
	if d.side != nil {
		side = d.side.Record()
	}
	if side != nil {
		_, _ = d.topics.Admin.DeleteGroup(ctx, side.App) // otherwise its offsets expire
	}
	return nil
}

func (d *deployment) restore(ctx context.Context, opts restore.Options) error {
	opts.Holder, opts.Hook = d.lease.current().Holder, d.reach
	return restore.Run(ctx, d.quietJob(), opts)
}
