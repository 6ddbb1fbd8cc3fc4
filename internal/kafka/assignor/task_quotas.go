package assignor

// quotas returns the number of tasks for each member and sub-topology. It balances, to within one task, each
// sub-topology across members, the total per member, and the total per instance relative to its member count. A
// solution always exists: equal fractions satisfy all bounds, and a feasible flow network with integer bounds has an
// integer solution. quotas first minimizes the tasks taken from their owners, then maximizes the tasks placed with
// their state.
//
// instanceOf maps members to instances, and counts holds the task count of each sub-topology. own counts owned tasks
// and pull counts unowned tasks with local state. Both, like the result, are indexed by member and sub-topology.
func quotas(instanceOf, counts []int, own, pull [][]int) [][]int {
	// Each member gets counts/members tasks of a sub-topology. The flow instance -> member -> sub-topology decides
	// which members get one of the remaining counts%members.
	members, subs := len(instanceOf), len(counts)
	instances, extras := make([]int, members), 0
	for _, i := range instanceOf {
		instances[i]++
	}
	for _, n := range counts {
		extras += n % members
	}
	source := members + members + subs
	sink := source + 1
	n := newNetwork(sink + 1)
	keep := int64(members*subs + 1) // one task kept outweighs any number of tasks pulled
	must := keep * keep             // and a lower bound outweighs both
	for i, size := range instances {
		if size > 0 {
			n.bounded(source, members+i, extras*size, members, must)
		}
	}
	for m, i := range instanceOf {
		n.bounded(members+i, m, extras, members, must)
	}
	chosen := make([][]int, members)
	for m := range instanceOf {
		chosen[m] = make([]int, subs)
		for s, count := range counts {
			base, gain := count/members, int64(0)
			if own[m][s] > base {
				gain = keep
			} else if own[m][s]+pull[m][s] > base {
				gain = 1
			}
			chosen[m][s] = n.connect(m, members+members+s, 1, -gain)
		}
	}
	for s, count := range counts {
		n.connect(members+members+s, sink, count%members, 0)
	}
	n.run(source, sink)
	quota := make([][]int, members)
	for m := range instanceOf {
		quota[m] = make([]int, subs)
		for s, count := range counts {
			quota[m][s] = count/members + n.carried(chosen[m][s])
		}
	}
	return quota
}

// bounded adds an arc that must carry floor(share/of) units and may carry ceil(share/of).
func (n *network) bounded(from, to, share, of int, must int64) {
	n.connect(from, to, share/of, -must)
	if share%of > 0 {
		n.connect(from, to, 1, 0)
	}
}
