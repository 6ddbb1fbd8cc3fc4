package changeplan

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/backfill"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/storage/topics"
)

// OfferSavepoints adds a restore to the remedies of a backfill whose source has lost records. A savepoint from before the fault has the
// history that is gone, and the corrected release computes the rest.
//
// Only the user knows when the fault began, so it offers up to two: that of the last deployment, which is the likely cause, and the oldest
// one that can be restored. It looks under dest or, if that is empty, where the last deployment has put its savepoint. A failed request
// only leaves the refusal less complete.
func OfferSavepoints(ctx context.Context, k *topics.Manager, c *releasecheck.Comparison, dest string) {
	lacksInput := func(p remedy.Problem) bool {
		isSubject := func(n *graph.Node) bool { return n.Kind == graph.Source && n.Declared() == p.Subject }
		return slices.ContainsFunc(p.Remedies, releasecheck.NoBackfillRemedy.Matches) && slices.ContainsFunc(k.Plan.Nodes, isSubject)
	}
	last := cmp.Or(c.Next.Deployed, &inventory.Deployment{})
	if backup := cmp.Or(last.UndoneBackup, last.Backup); dest == "" && backup != "" {
		dest = savepoint.DestOf(backup)
	}
	if dest == "" || !slices.ContainsFunc(c.Refusals, lacksInput) || !backfill.CanReplay(k, c.Backfill) {
		return
	}
	entries, _ := savepoint.List(ctx, savepoint.Absolute(dest))
	var offers []remedy.Remedy
	for _, e := range entries {
		isWanted := len(offers) == 0 || (e.Deployment != "" && e.Deployment == cmp.Or(last.Undoes, last.ID))
		if isWanted && e.App == k.Plan.App && e.ReplacedBy == "" && isExact(ctx, k, c.Backfill, e.Location) {
			condition := "if the state was right at " + e.Created.UTC().Format(time.RFC3339)
			if e.Deployment != "" {
				condition += ", before deployment " + e.Deployment
			}
			offers = slices.Insert(offers, 0, remedy.RestoreSavepoint.With(remedy.BackfillCalls.With(), e.Location).For(condition))
		}
	}
	c.Prefer(lacksInput, offers)
}

// isExact reports whether the release can continue all its stores from a savepoint, and the sources have all records since.
func isExact(ctx context.Context, k *topics.Manager, due *graph.Selection, location string) bool {
	sp, err := savepoint.Open(ctx, location)
	if err != nil {
		return false
	}
	if gaps, err := take.CheckSources(ctx, k.Client, sp.Manifest); err != nil || len(gaps) > 0 {
		return false
	}
	layout, err := k.RestoredLayout(ctx, sp.Manifest)
	if err != nil {
		return false
	}
	facts, err := sp.Facts(ctx)
	if err != nil {
		return false
	}
	c := releasecheck.Compare(k.Plan.WithoutBackfills(), layout.Tasks, sp.Manifest.Inventory, facts)
	return c.Verdict != releasecheck.Refused && !slices.ContainsFunc(c.Changes, func(store releasecheck.Change) bool {
		if store.Role != inventory.Changelog || store.Node == nil {
			return false
		}
		n := k.Plan.Nodes[store.Node.ID]
		undoesBackfill := !due.Filled[n.ID] && n.Backfill.Revision > c.Next.Topics[store.Topic].Revision
		return store.Action == releasecheck.StartsEmpty || undoesBackfill
	})
}
