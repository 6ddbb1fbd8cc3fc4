package restore

import (
	"context"
	"slices"

	"github.com/weirstream/weir/internal/job/savepoint/tombstones"
)

// checkTombstones refuses to bring back rows whose tombstones compaction may have removed from a source.
func (r *restore) checkTombstones(ctx context.Context) error {
	if r.manifest.Handover != nil { // no row is brought back
		return nil
	}
	checker := tombstones.Checker{
		Saved: r.saved, Topics: r.topics, Options: r.job.Client, Changes: slices.DeleteFunc(slices.Clone(r.comparison.Changes), r.isDropped),
	}
	for _, in := range r.inputs {
		if in.internal() || in.unknown || in.saved.Name == "" {
			continue
		}
		source := tombstones.Source{Node: in.node, Same: r.isSavedTopic(in.topic)}
		for _, o := range in.offsets {
			source.Offsets = append(source.Offsets, o.Offset)
		}
		found, err := checker.Check(ctx, source)
		switch {
		case err != nil && !r.opts.AcceptGap:
			return err
		case err != nil: // the result could not have stopped the restore
			r.report.note("Accepted with %s: %v.", acceptGap, err)
		case found.Gap != "" && r.opts.AcceptGap:
			r.report.note("Accepted with %s: %s. Write the tombstones of the deleted keys again.", acceptGap, found.Gap)
		case found.Gap != "":
			r.report.refuse("%s", found.Refusal())
		}
		for _, note := range found.Notes {
			r.report.note("%s", note)
		}
	}
	return nil
}
