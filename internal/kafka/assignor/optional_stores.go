package assignor

import "slices"

// An optional store is one that Weir has added to existing topologies, and that stays correct if it misses records. An unchanged job
// therefore has two store lists: earlier versions send either the full one or only the required stores, and reject the other.
//
// A member begins with the full list, and from then on sends whichever of the two its last assignment has named. If a leader has rejected
// it for that difference alone, it joins again. Any other difference is still an error, whatever the leader's version.

func withoutOptionalStores(topology []SubTopology) []SubTopology {
	topology = slices.Clone(topology)
	for i, sub := range topology {
		topology[i].Stores = slices.DeleteFunc(slices.Clone(sub.Stores), func(name string) bool { return slices.Contains(sub.Optional, name) })
	}
	return topology
}

// hasStores reports whether a store list is one of the topology's two.
func (l layout) hasStores(list string) bool { return list == l.stores || list == l.required }

// agreeOnStores is agreeOn for the store lists. If a member sends only the required stores, the full list counts as that one.
func (l *leader) agreeOnStores(parsed []memberData, verdicts []verdict) string {
	own := l.layout.stores
	for i, d := range parsed {
		if verdicts[i] == accepted && d.stores == l.layout.required {
			own = d.stores
		}
	}
	return l.agreeOn(parsed, verdicts, own, func(d memberData) string {
		if l.layout.hasStores(d.stores) {
			return own
		}
		return d.stores
	})
}

// sentStores returns the store list for the next join. The caller must hold b.mu.
func (b *Balancer) sentStores() string {
	if b.omitsOptional {
		return b.layout.required
	}
	return b.layout.stores
}

// adoptStores switches to the group's store list if that is the member's other one. It then turns a rejection, which has no tasks, into a
// request to join again. The caller must hold b.mu.
func (b *Balancer) adoptStores(d *shareData) {
	if d.fingerprint != b.layout.fingerprint || d.stores == b.sentStores() || !b.layout.hasStores(d.stores) {
		return
	}
	b.omitsOptional = !b.omitsOptional
	if d.verdict == wrongTopology {
		d.verdict, d.rejoin = accepted, true
	}
}
