package assignor

import (
	"cmp"
	"slices"
	"strings"
)

// Share is one member's part of an Assignment.
type Share struct {
	Tasks   []Task // active tasks, sorted
	Release []Task // tasks to revoke, sorted; they are withheld until the member rejoins
	Rejoin  bool   // a withheld task needs this member to rejoin
	Copies  []Task // tasks whose state the instance must replicate, sorted
	Awaited []Task // the warm-up replicas among Copies, sorted
}

// Assignment maps tasks to members for one generation.
type Assignment struct {
	Shares   map[string]Share // by Member.ID; every member has one
	Withheld []Task           // tasks left unassigned until a member revokes them, sorted
}

// Plan computes the task assignment for a generation. It is deterministic and independent of the order of tasks and
// members.
//
// Every task is assigned to one member or withheld (see the package documentation). Three loads are balanced to within
// one task: per member, per member and sub-topology, and per instance relative to its member count. Among balanced
// plans, Plan moves the fewest tasks. An unowned task goes to the instance with its newest state if that has capacity,
// otherwise to the least loaded member. The assignment converges after two generations.
//
// A task of a stateful sub-topology moves only after its warm-up replica has caught up, if the target supports
// replicas; see standby.go. If members share an ID, only the first is used.
func Plan(generation int32, tasks []Task, members []Member, stateful ...int32) Assignment {
	p := newPlanner(generation, tasks, members)
	p.loadReplicas(stateful)
	if len(p.eligible) > 0 {
		p.balance()
	}
	return p.assignment()
}

// keepClaims returns a plan in which members keep their validly claimed tasks. A leader uses it if the group runs a
// different topology.
func keepClaims(generation int32, members []Member) Assignment {
	var claimed []Task
	for _, m := range members {
		claimed = append(claimed, m.Owned...)
	}
	p := newPlanner(generation, claimed, members)
	copy(p.runs, p.owner)
	return p.assignment()
}

// A planner is the working state of one plan. Tasks and members are indexes.
type planner struct {
	claims
	tasks     []Task           // sorted
	members   []Member         // in tie-breaking order
	index     map[Task]int     // position in tasks
	eligible  []int            // the members that may get tasks
	runs      []int            // by task: the member that runs it under this plan, or unassigned
	load      []int            // by member: how many tasks it has in this plan so far
	warm      [][]warmInstance // by task: the instances that hold its state, newest first
	subs      map[int32]int    // sub-topology id -> 0, 1, ...
	instances map[string]int   // instance -> 0, 1, ...
	replicaPlan
}

// warmInstance is an instance that has local state for a task.
type warmInstance struct {
	instance int
	position int64
}

func newPlanner(generation int32, tasks []Task, members []Member) *planner {
	p := &planner{
		tasks: sortedTasks(tasks), members: serviceOrder(members), index: map[Task]int{}, subs: map[int32]int{}, instances: map[string]int{},
	}
	for t, task := range p.tasks {
		p.index[task] = t
		if _, known := p.subs[task.Sub]; !known {
			p.subs[task.Sub] = len(p.subs)
		}
	}
	for m, member := range p.members {
		if _, known := p.instances[member.Instance]; !known {
			p.instances[member.Instance] = len(p.instances)
		}
		if !member.Refused {
			p.eligible = append(p.eligible, m)
		}
	}
	p.claims = resolveClaims(generation, p.index, p.members)
	p.load = make([]int, len(p.members))
	p.runs = make([]int, len(p.tasks))
	for t := range p.runs {
		p.runs[t] = unassigned
	}
	p.findWarm()
	return p
}

// serviceOrder sorts members for tie-breaking: the first worker of every instance, then the second, and so on. This
// keeps leftover tasks from accumulating on the first instance.
func serviceOrder(members []Member) []Member {
	sorted := slices.Clone(members)
	slices.SortStableFunc(sorted, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	sorted = slices.CompactFunc(sorted, func(a, b Member) bool { return a.ID == b.ID })
	rank, next := map[string]int{}, map[string]int{}
	for _, m := range sorted {
		rank[m.ID] = next[m.Instance]
		next[m.Instance]++
	}
	slices.SortFunc(sorted, func(a, b Member) int {
		return cmp.Or(cmp.Compare(rank[a.ID], rank[b.ID]), strings.Compare(a.Instance, b.Instance), strings.Compare(a.ID, b.ID))
	})
	return sorted
}

// findWarm lists the instances with local state for each task, using the highest position reported by an instance's
// members.
func (p *planner) findWarm() {
	p.warm = make([][]warmInstance, len(p.tasks))
	for _, member := range p.members {
		instance := p.instances[member.Instance]
		for _, w := range member.Warm {
			t, known := p.index[w.Task]
			if !known {
				continue
			}
			i := slices.IndexFunc(p.warm[t], func(w warmInstance) bool { return w.instance == instance })
			if i < 0 {
				p.warm[t] = append(p.warm[t], warmInstance{instance, w.Position})
			} else {
				p.warm[t][i].position = max(p.warm[t][i].position, w.Position)
			}
		}
	}
	for _, at := range p.warm {
		slices.SortFunc(at, func(a, b warmInstance) int {
			return cmp.Or(cmp.Compare(b.position, a.position), cmp.Compare(a.instance, b.instance))
		})
	}
}

// assignment builds the result. Owners must release the tasks that they do not keep.
func (p *planner) assignment() Assignment {
	a := Assignment{Shares: make(map[string]Share, len(p.members))}
	shares := make([]Share, len(p.members))
	for m := range shares {
		shares[m].Rejoin = p.rejoin[m]
	}
	for t, task := range p.tasks {
		switch owner := p.owner[t]; {
		case p.runs[t] != unassigned:
			m := p.runs[t]
			shares[m].Tasks = append(shares[m].Tasks, task)
		case owner != unassigned:
			shares[owner].Release = append(shares[owner].Release, task)
			shares[owner].Rejoin = true
			a.Withheld = append(a.Withheld, task)
		case p.withheld[t]:
			a.Withheld = append(a.Withheld, task)
		}
	}
	p.assignReplicas(shares)
	for m, member := range p.members {
		a.Shares[member.ID] = shares[m]
	}
	return a
}
