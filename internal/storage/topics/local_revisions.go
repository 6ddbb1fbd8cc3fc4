package topics

// Revisions holds the backfill revisions with which an instance has run its stores. It takes the place of an inventory that the
// application may not use. The keys include the ID of the changelog, because a backfill, a restore or a reset replaces that.
type Revisions map[string]int

func (k *Manager) declaredRevisions() Revisions {
	declared := Revisions{}
	for _, s := range k.Plan.Subs {
		for _, n := range s.Stores {
			declared[n.Name+" "+k.Catalog.ID(k.Plan.ChangelogTopic(n)).String()] = n.Backfill.Revision
		}
	}
	return declared
}

// NextRevisions returns Manager.Revisions for the next start. It follows Prepare, and returns nil if the inventory has the revisions.
func (k *Manager) NextRevisions() Revisions {
	if !k.inventoryDenied {
		return nil
	}
	next := k.declaredRevisions()
	for store, revision := range next {
		next[store] = max(revision, k.Revisions[store])
	}
	return next
}

// raisesRevision reports whether the instance has run a store with a lower revision than the topology declares.
func (k *Manager) raisesRevision() bool {
	for store, revision := range k.declaredRevisions() {
		if last, known := k.Revisions[store]; known && revision > last {
			return true
		}
	}
	return false
}
