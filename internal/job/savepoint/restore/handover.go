package restore

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/checkpoint"
)

// A restore of a savepoint.Handover rewinds nothing: the application continues where it has stopped. It therefore repeats no output and
// needs no safety savepoint, but it must be sure that the application has not moved.
//
// The savepoint decides which changelogs stay in place. Every attempt to restore it spares the same ones, so unlike in planInPlace, an
// unfinished attempt is no reason to rewrite them.

// checkHandover refuses a handover that does not describe the target. A dry run may precede the stop, and skips that.
func (r *restore) checkHandover(context.Context) error {
	if r.manifest.Handover == nil || !r.opts.Execute {
		return nil
	}
	return r.verifyHandover(&r.target)
}

func (r *restore) verifyHandover(now *target) error {
	m, mark := r.manifest, r.target.control.Restoring
	moved := r.isFork() || !r.sameCluster()
	if mark != nil { // the offsets may have been removed already
		moved = moved || mark.Savepoint != m.ID
	} else {
		moved = moved || now.movedFrom(m.Handover.Committed)
	}
	for _, name := range m.Handover.InPlace {
		t, _ := m.Topic(name)
		moved = moved || now.internal[name].String() != t.ID || !slices.Equal(now.ends[name], t.Ends)
	}
	if moved {
		return fmt.Errorf("savepoint %s holds only what a deployment was about to change, and application %s has changed since then; "+
			"deploy again, or restore the full savepoint %s", m.ID, r.plan.App, m.Handover.Backup)
	}
	return nil
}

// metasOfRemovedInput returns the metadata, by partition, of a repartition topic that a handover has left out because the release lacks it.
// Its stores may remain, and nothing else says which of their windows have closed.
func (r *restore) metasOfRemovedInput(topic string, tasks int32) []checkpoint.Meta {
	if r.manifest.Handover == nil {
		return nil
	}
	metas := slices.Repeat([]checkpoint.Meta{checkpoint.NoMeta}, int(tasks))
	for _, o := range r.manifest.Handover.Committed {
		if o.Topic == topic && o.Partition < tasks {
			metas[o.Partition], _ = o.Meta()
		}
	}
	return metas
}
