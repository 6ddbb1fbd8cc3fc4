package assignor

import "slices"

// An optional store is one that Weir has added to existing topologies, and that stays correct if it misses records. A member sends the
// full store list, but a running group may have agreed on the list without optional stores. Both lists describe the same job.

func withoutOptionalStores(topology []SubTopology) []SubTopology {
	topology = slices.Clone(topology)
	for i, sub := range topology {
		topology[i].Stores = slices.DeleteFunc(slices.Clone(sub.Stores), func(name string) bool { return slices.Contains(sub.Optional, name) })
	}
	return topology
}

// hasStores reports whether a store list is one of the topology's two.
func (l layout) hasStores(list string) bool { return list == l.stores || list == l.required }

// storesOf returns the store list of a member, with the optional stores if it is one of the topology's two.
func (l layout) storesOf(d memberData) string {
	if l.hasStores(d.stores) {
		return l.stores
	}
	return d.stores
}
