package assignor

import "slices"

// A task that moved to an instance without its state would stall during restoration. It therefore stays with its owner,
// even over quota, while the target builds a warm-up replica. The target rejoins when the replica has caught up, and
// the task then moves. Standby replicas use the same mechanism but are permanent, for fast failover.

// replicaPlan is the planner's state for standby and warm-up replicas.
type replicaPlan struct {
	stateful     []bool // by sub-topology
	replicaHosts []int  // by instance: the member that receives its replica assignments, or unassigned
	zones        []string
	standbys     int                // standby replicas per task
	overQuota    []bool             // by task: failed over to a member with its state but no spare capacity
	replicas     [][]plannedReplica // by task
	ready        map[int][]int      // by task: instances with a caught-up replica
}

// plannedReplica is a replica assigned to an instance.
type plannedReplica struct {
	instance int
	awaited  bool // warm-up replica: the task moves here once it has caught up
}

// loadReplicas initializes the replica plan from the members' metadata.
func (p *planner) loadReplicas(stateful []int32) {
	p.stateful = make([]bool, len(p.subs))
	for _, id := range stateful {
		if s, known := p.subs[id]; known {
			p.stateful[s] = true
		}
	}
	p.replicaHosts, p.zones = make([]int, len(p.instances)), make([]string, len(p.instances))
	for instance := range p.replicaHosts {
		p.replicaHosts[instance] = unassigned
	}
	p.overQuota, p.replicas, p.ready = make([]bool, len(p.tasks)), make([][]plannedReplica, len(p.tasks)), map[int][]int{}
	for _, m := range p.eligible {
		c := p.members[m].Copying
		if c == nil {
			continue
		}
		instance := p.instanceOf(m)
		if p.replicaHosts[instance] == unassigned {
			p.replicaHosts[instance], p.zones[instance] = m, c.Zone
		}
		p.standbys = max(p.standbys, c.Standbys)
		for _, task := range c.Ready {
			if t, known := p.index[task]; known && !slices.Contains(p.ready[t], instance) {
				p.ready[t] = append(p.ready[t], instance)
			}
		}
	}
	for t, ready := range p.ready {
		slices.Sort(ready)
		// Rank caught-up replicas first regardless of position: the positions of running tasks lag their changelogs.
		rest := slices.DeleteFunc(p.warm[t], func(w warmInstance) bool { return slices.Contains(ready, w.instance) })
		p.warm[t] = nil
		for _, instance := range ready {
			p.warm[t] = append(p.warm[t], warmInstance{instance: instance})
		}
		p.warm[t] = append(p.warm[t], rest...)
	}
}

func (p *planner) instanceOf(m int) int { return p.instances[p.members[m].Instance] }

func (p *planner) hasReady(t, instance int) bool { return slices.Contains(p.ready[t], instance) }

// failoverTarget returns a member with a caught-up replica of the unowned task t, or unassigned, and whether it has spare
// capacity.
func (p *planner) failoverTarget(t int, capacity [][]int) (m int, fits bool) {
	at := func(m int) bool { return p.hasReady(t, p.instanceOf(m)) }
	if m := p.leastLoaded(t, capacity, at); m != unassigned {
		return m, true
	}
	best := unassigned
	for _, m := range p.eligible {
		if at(m) && (best == unassigned || p.load[m] < p.load[best]) {
			best = m
		}
	}
	return best, false
}

// relocate picks targets for stateful tasks that exceed their owner's quota. A task stays put until the target has its
// state.
func (p *planner) relocate(capacity [][]int) {
	for t, task := range p.tasks {
		from := p.owner[t]
		if p.overQuota[t] {
			from = p.runs[t]
		} else if from == unassigned || p.runs[t] != unassigned {
			continue
		}
		if !p.isStateful(task) {
			continue
		}
		to := p.destination(t, from, capacity)
		if to == unassigned {
			continue
		}
		capacity[to][p.subs[task.Sub]]--
		instance := p.instanceOf(to)
		switch {
		case instance == p.instanceOf(from) || p.replicaHosts[instance] == unassigned:
		case p.hasReady(t, instance):
			p.addReplica(t, instance)
		default:
			if !p.overQuota[t] {
				p.runs[t] = from
				p.load[from]++
			}
			p.replicas[t] = append(p.replicas[t], plannedReplica{instance, true})
		}
	}
}

// destination returns a member with capacity for task t, preferring the same instance, then the newest state, then the
// lowest load.
func (p *planner) destination(t, from int, capacity [][]int) int {
	if m := p.leastLoaded(t, capacity, func(m int) bool { return p.instanceOf(m) == p.instanceOf(from) }); m != unassigned {
		return m
	}
	if m := p.warmest(t, capacity); m != unassigned {
		return m
	}
	return p.leastLoaded(t, capacity, func(int) bool { return true })
}

func (p *planner) isStateful(task Task) bool { return p.stateful[p.subs[task.Sub]] }

// placeStandbys spreads each task's standby replicas over instances and zones. A caught-up replica is kept until its
// replacement has caught up.
func (p *planner) placeStandbys() {
	instances := 0
	for _, m := range p.replicaHosts {
		if m != unassigned {
			instances++
		}
	}
	if p.standbys == 0 || instances < 2 {
		return
	}
	tasks := 0
	for _, task := range p.tasks {
		if p.isStateful(task) {
			tasks++
		}
	}
	kept := make([]int, len(p.instances))
	most := (tasks*min(p.standbys, instances-1) + instances - 1) / instances
	for t, task := range p.tasks {
		if !p.isStateful(task) {
			continue
		}
		taken := p.activeInstance(t)
		for range p.standbys {
			instance := p.standby(t, taken, kept, most)
			if instance == unassigned {
				break
			}
			taken = append(taken, instance)
			kept[instance]++
			p.addReplica(t, instance)
			i := slices.IndexFunc(p.ready[t], func(ready int) bool { return !slices.Contains(taken, ready) })
			if i >= 0 && !p.hasReady(t, instance) {
				p.addReplica(t, p.ready[t][i])
			}
		}
	}
}

// activeInstance returns the instance, if any, that runs or is about to run task t and so must not host its standby.
func (p *planner) activeInstance(t int) []int {
	switch {
	case p.runs[t] != unassigned:
		return []int{p.instanceOf(p.runs[t])}
	case len(p.replicas[t]) > 0:
		return []int{p.replicas[t][0].instance}
	}
	return nil
}

// addReplica assigns a replica of task t to an instance that does not have one yet.
func (p *planner) addReplica(t, instance int) {
	if !slices.ContainsFunc(p.replicas[t], func(c plannedReplica) bool { return c.instance == instance }) {
		p.replicas[t] = append(p.replicas[t], plannedReplica{instance: instance})
	}
}

// standby returns the best instance outside taken for another replica of task t, or unassigned.
func (p *planner) standby(t int, taken, kept []int, most int) int {
	best, least := unassigned, [4]int{}
	for instance, m := range p.replicaHosts {
		if m == unassigned || slices.Contains(taken, instance) {
			continue
		}
		cost := [4]int{0, 0, 2, kept[instance]}
		for _, other := range taken {
			if p.zones[other] == p.zones[instance] {
				cost[0]++
			}
		}
		if kept[instance] >= most {
			cost[1] = 1
		}
		if p.hasReady(t, instance) {
			cost[2] = 0
		} else if slices.ContainsFunc(p.warm[t], func(w warmInstance) bool { return w.instance == instance }) {
			cost[2] = 1
		}
		if best == unassigned || slices.Compare(cost[:], least[:]) < 0 {
			best, least = instance, cost
		}
	}
	return best
}

// assignReplicas adds the planned replicas to the members' shares.
func (p *planner) assignReplicas(shares []Share) {
	for t, copies := range p.replicas {
		for _, c := range copies {
			share := &shares[p.replicaHosts[c.instance]]
			share.Copies = append(share.Copies, p.tasks[t])
			if c.awaited {
				share.Awaited = append(share.Awaited, p.tasks[t])
			}
		}
	}
}

// vacancies returns the number of tasks that each instance will gain, indexed by instance and sub-topology.
func (p *planner) vacancies(capacity [][]int) [][]int {
	own := p.table()
	for t, m := range p.owner {
		if m != unassigned {
			own[m][p.subs[p.tasks[t].Sub]]++
		}
	}
	free := make([][]int, len(p.instances))
	for instance := range free {
		free[instance] = make([]int, len(p.subs))
	}
	for _, m := range p.eligible {
		for s := range own[m] {
			free[p.instanceOf(m)][s] += max(capacity[m][s]-own[m][s], 0)
		}
	}
	return free
}

// readiness scores how cheap task t is to move. It is highest if an instance with spare capacity has a caught-up
// replica.
func (p *planner) readiness(t int, vacant [][]int) int {
	own, s, most := p.instanceOf(p.owner[t]), p.subs[p.tasks[t].Sub], 0
	for _, w := range p.warm[t] {
		waits := w.instance != own && p.replicaHosts[w.instance] != unassigned && vacant[w.instance][s] > 0
		switch {
		case w.instance == own:
		case waits && p.hasReady(t, w.instance):
			most = max(most, 3)
		case waits:
			most = max(most, 2)
		default:
			most = max(most, 1)
		}
	}
	return most
}
