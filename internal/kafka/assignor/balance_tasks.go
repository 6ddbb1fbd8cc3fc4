package assignor

import (
	"cmp"
	"slices"
)

// balance fills p.runs. Within the quotas, a task prefers its owner, then an instance with its state, then the least
// loaded member. Remaining capacity is reserved for tasks that their owners have yet to release.
func (p *planner) balance() {
	capacity := p.quotas()
	p.keep(capacity)
	var unplaced []int
	for t := range p.tasks {
		if p.owner[t] != unassigned || p.withheld[t] {
			continue
		}
		if m, fits := p.failoverTarget(t, capacity); m != unassigned && !fits {
			p.runs[t], p.overQuota[t] = m, true
			p.load[m]++
		} else if m = p.warmest(t, capacity); m != unassigned {
			p.assign(t, m, capacity)
		} else {
			unplaced = append(unplaced, t)
		}
	}
	for _, t := range unplaced {
		if m := p.leastLoaded(t, capacity, func(int) bool { return true }); m != unassigned {
			p.assign(t, m, capacity)
		}
	}
	p.relocate(capacity)
	p.placeStandbys()
}

// quotas returns the task capacity of each member, indexed by member and sub-topology.
func (p *planner) quotas() [][]int {
	own, pull := p.table(), p.table()
	counts := make([]int, len(p.subs))
	for t, task := range p.tasks {
		counts[p.subs[task.Sub]]++
		if m := p.owner[t]; m != unassigned {
			own[m][p.subs[task.Sub]]++
		}
	}
	// An unowned task counts towards one member of the instance that has its state: the one with the fewest tasks of
	// its sub-topology.
	for t, task := range p.tasks {
		if p.owner[t] != unassigned || p.withheld[t] || len(p.warm[t]) == 0 {
			continue
		}
		s, best := p.subs[task.Sub], unassigned
		for _, m := range p.eligible {
			if p.instanceOf(m) == p.warm[t][0].instance && (best == unassigned || own[m][s]+pull[m][s] < own[best][s]+pull[best][s]) {
				best = m
			}
		}
		if best != unassigned {
			pull[best][s]++
		}
	}
	place := make([]int, len(p.eligible))
	openOwn, openPull := make([][]int, len(p.eligible)), make([][]int, len(p.eligible))
	seen := map[string]int{}
	for i, m := range p.eligible {
		instance := p.members[m].Instance
		if _, known := seen[instance]; !known {
			seen[instance] = len(seen)
		}
		place[i], openOwn[i], openPull[i] = seen[instance], own[m], pull[m]
	}
	capacity := p.table()
	for i, quota := range quotas(place, counts, openOwn, openPull) {
		capacity[p.eligible[i]] = quota
	}
	return capacity
}

// keep lets owners keep tasks up to their quotas. They first give up tasks whose state another instance also has,
// especially if that instance has spare capacity.
func (p *planner) keep(capacity [][]int) {
	byOwner := make([][]int, len(p.members))
	for t, m := range p.owner {
		if m != unassigned {
			byOwner[m] = append(byOwner[m], t)
		}
	}
	vacant, readiness := p.vacancies(capacity), make([]int, len(p.tasks))
	for m, tasks := range byOwner {
		for _, t := range tasks {
			readiness[t] = p.readiness(t, vacant)
		}
		slices.SortFunc(tasks, func(a, b int) int { return cmp.Or(cmp.Compare(readiness[a], readiness[b]), cmp.Compare(a, b)) })
		for _, t := range tasks {
			if capacity[m][p.subs[p.tasks[t].Sub]] > 0 {
				p.assign(t, m, capacity)
			}
		}
	}
}

// warmest returns a member with spare capacity on the instance that has the newest state of task t, or unassigned.
func (p *planner) warmest(t int, capacity [][]int) int {
	for _, w := range p.warm[t] {
		if m := p.leastLoaded(t, capacity, func(m int) bool { return p.instanceOf(m) == w.instance }); m != unassigned {
			return m
		}
	}
	return unassigned
}

// leastLoaded returns the least loaded eligible member with capacity for task t, or unassigned.
func (p *planner) leastLoaded(t int, capacity [][]int, eligible func(member int) bool) int {
	s, best := p.subs[p.tasks[t].Sub], unassigned
	for _, m := range p.eligible {
		if capacity[m][s] > 0 && eligible(m) && (best == unassigned || p.load[m] < p.load[best]) {
			best = m
		}
	}
	return best
}

// assign assigns task t to member m.
func (p *planner) assign(t, m int, capacity [][]int) {
	p.runs[t] = m
	p.load[m]++
	capacity[m][p.subs[p.tasks[t].Sub]]--
}

// table returns a zeroed matrix indexed by member and sub-topology.
func (p *planner) table() [][]int {
	table := make([][]int, len(p.members))
	for m := range table {
		table[m] = make([]int, len(p.subs))
	}
	return table
}
