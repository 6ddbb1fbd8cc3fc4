package restore

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// isEditsTopic reports whether name has the form of an application's edits topics. No other internal topic has that suffix.
func isEditsTopic(app, name string) bool {
	return strings.HasPrefix(name, app+"-") && strings.HasSuffix(name, "-edits")
}

// isSavedEditsTopic reports whether a source of the savepoint is an edits topic.
func (r *restore) isSavedEditsTopic(name string) bool {
	_, deleted := r.target.internal[name]
	return deleted && isEditsTopic(r.plan.App, name) || slices.Contains(r.manifest.Inventory.Edits, name)
}

// namesEdits reports whether a name is that of an edits topic, of the target or of the application that was saved.
func (r *restore) namesEdits(name string) bool {
	return isEditsTopic(r.plan.App, name) || isEditsTopic(r.manifest.App, name)
}

// droppedState returns the names of --drop other than those of edits topics.
func (r *restore) droppedState() []string {
	return slices.DeleteFunc(slices.Clone(r.opts.Drop), r.namesEdits)
}

// checkEdits requires the operator's consent to lose queued edits. No savepoint holds them, not even the safety savepoint.
func (r *restore) checkEdits(ctx context.Context) error {
	names := slices.DeleteFunc(slices.Collect(maps.Keys(r.target.internal)), func(name string) bool { return !isEditsTopic(r.plan.App, name) })
	for _, t := range r.manifest.Topics {
		if t.Source && r.isSavedEditsTopic(t.Name) {
			names = appendOnce(names, t.Name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		queued, applied, err := r.countEdits(ctx, name)
		if err != nil {
			return err
		}
		accepted, flag := slices.Contains(r.opts.Drop, name), "--drop "+name
		const remedy = "(to keep them, start the job, let it apply them, and take a new savepoint)"
		if queued > 0 {
			r.report.require(accepted, flag, "queued edits in topic %s are not in the savepoint and will be lost: %d "+remedy, name, queued)
		}
		if lag := r.savedEditsLag(name); lag > 0 && !r.isSavedTopic(name) { // the records cannot be counted any more
			r.report.require(accepted, flag, "edits that were queued in topic %s at the savepoint will be lost: up to %d "+remedy, name, lag)
		}
		if applied > 0 {
			r.report.note("Edits in topic %s that the job processed after the savepoint are undone: %d.", name, applied)
		}
	}
	return nil
}

// savedEditsLag returns the number of unread offsets of an edits topic at the savepoint.
func (r *restore) savedEditsLag(name string) (lag int64) {
	t, _ := r.manifest.Topic(name)
	for _, o := range r.savedOffsets(t) {
		o.Offset = max(o.Offset, 0)
		lag += max(savedLag(t, o), 0)
	}
	return lag
}

// countEdits counts the edits that the saved state lacks: those that are queued or were queued at the savepoint, and the others.
func (r *restore) countEdits(ctx context.Context, name string) (queued, applied int64, err error) {
	_, deleted := r.target.internal[name]
	same := r.isSavedTopic(name)
	if !deleted && !same {
		return 0, 0, nil
	}
	starts, err := r.listOffsets(ctx, r.admin.ListStartOffsets, name)
	if err != nil {
		return 0, 0, err
	}
	ends, err := r.listOffsets(ctx, r.ends.ListCommittedOffsets, name)
	if err != nil {
		return 0, 0, err
	}
	t, _ := r.manifest.Topic(name)
	saved, scans := r.savedOffsets(t), partitionScans{}
	for number, from := range starts[name] {
		p, to, cut := client.Partition(name, int32(number)), ends[name][number], int64(0)
		if same && number < min(len(saved), len(t.Ends)) {
			from, cut = max(from, saved[number].Offset), t.Ends[number]
		}
		if !deleted { // the topic belongs to the original of a fork
			to = min(to, cut)
		}
		scans[p] = partitionScan{from: from, to: to, visit: func(rec *kgo.Record) error {
			if rec.Offset < cut || rec.Offset >= r.target.committed[p].At {
				queued++
			} else {
				applied++
			}
			return nil
		}}
	}
	err = scans.run(ctx, r.job.Client)
	return queued, applied, err
}
