package inventory

// Revisions returns the revision of the last backfill by the name of the store, for those that have had one. inv may be nil.
func (inv *Inventory) Revisions() (revisions map[string]int) {
	for _, t := range inv.Clone().Topics {
		if t.Revision > 0 {
			put(&revisions, t.Store, t.Revision)
		}
	}
	return revisions
}
