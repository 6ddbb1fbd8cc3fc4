package assignor

import "slices"

// Copies of state. A task that came to an instance without its state would stand still until that has read the changelogs. So it
// stays with its owner, be that over its quota, and the new instance copies the state: it joins again once the copy is ready, and
// the plan of that generation lets the task go. Standbys are copies that stay: they are there when an owner is not any more.

// copying is what a plan knows and says of copies. Places are instances.
type copying struct {
	stateful []bool // by sub-topology
	copiers  []int  // by place: the member that is told of the instance's copies; nobody if the instance keeps none
	zones    []string
	standbys int           // of each task
	beyond   []bool        // by task: it runs where its state is, although that member has no room
	copies   [][]planned   // by task
	ready    map[int][]int // by task: the places where copies are ready
}

// A planned copy is one that an instance is to keep.
type planned struct {
	place   int
	awaited bool // the task moves there when it is ready
}

// findCopies takes up what members say of copies.
func (p *planner) findCopies(stateful []int32) {
	p.stateful = make([]bool, len(p.subs))
	for _, id := range stateful {
		if s, known := p.subs[id]; known {
			p.stateful[s] = true
		}
	}
	p.copiers, p.zones = make([]int, len(p.places)), make([]string, len(p.places))
	for place := range p.copiers {
		p.copiers[place] = nobody
	}
	p.beyond, p.copies, p.ready = make([]bool, len(p.tasks)), make([][]planned, len(p.tasks)), map[int][]int{}
	for _, m := range p.open {
		c := p.members[m].Copying
		if c == nil {
			continue
		}
		place := p.placeOf(m)
		if p.copiers[place] == nobody {
			p.copiers[place], p.zones[place] = m, c.Zone
		}
		p.standbys = max(p.standbys, c.Standbys)
		for _, task := range c.Ready {
			if t, known := p.index[task]; known && !slices.Contains(p.ready[t], place) {
				p.ready[t] = append(p.ready[t], place)
			}
		}
	}
	for t, ready := range p.ready {
		slices.Sort(ready)
		// What a copy lacks is little, whatever positions say: those of running tasks are behind their changelogs.
		rest := slices.DeleteFunc(p.warm[t], func(w warmPlace) bool { return slices.Contains(ready, w.place) })
		p.warm[t] = nil
		for _, place := range ready {
			p.warm[t] = append(p.warm[t], warmPlace{place: place})
		}
		p.warm[t] = append(p.warm[t], rest...)
	}
}

func (p *planner) placeOf(m int) int { return p.places[p.members[m].Instance] }

func (p *planner) hasReady(t, place int) bool { return slices.Contains(p.ready[t], place) }

// shelter returns a member for a task without owner, where it can go on at once, and whether that has room for it; nobody if there
// is no copy that is ready.
func (p *planner) shelter(t int, room [][]int) (m int, fits bool) {
	at := func(m int) bool { return p.hasReady(t, p.placeOf(m)) }
	if m := p.leastLoaded(t, room, at); m != nobody {
		return m, true
	}
	best := nobody
	for _, m := range p.open {
		if at(m) && (best == nobody || p.load[m] < p.load[best]) {
			best = m
		}
	}
	return best, false
}

// relocate finds new members for the tasks that their owners have no room for. Those that would wait for their state there stay
// where they are meanwhile.
func (p *planner) relocate(room [][]int) {
	for t, task := range p.tasks {
		from := p.owner[t]
		if p.beyond[t] {
			from = p.runs[t]
		} else if from == nobody || p.runs[t] != nobody {
			continue
		}
		if !p.isStateful(task) {
			continue
		}
		to := p.destination(t, from, room)
		if to == nobody {
			continue
		}
		room[to][p.subs[task.Sub]]--
		place := p.placeOf(to)
		switch {
		case place == p.placeOf(from) || p.copiers[place] == nobody:
		case p.hasReady(t, place):
			p.copy(t, place)
		default:
			if !p.beyond[t] {
				p.runs[t] = from
				p.load[from]++
			}
			p.copies[t] = append(p.copies[t], planned{place, true})
		}
	}
}

// destination returns a member with room for a task: one that has its state, or most of it, else the least loaded.
func (p *planner) destination(t, from int, room [][]int) int {
	if m := p.leastLoaded(t, room, func(m int) bool { return p.placeOf(m) == p.placeOf(from) }); m != nobody {
		return m
	}
	if m := p.warmest(t, room); m != nobody {
		return m
	}
	return p.leastLoaded(t, room, func(int) bool { return true })
}

func (p *planner) isStateful(task Task) bool { return p.stateful[p.subs[task.Sub]] }

// placeStandbys spreads the copies that each task is to have over instances and zones. One that is ready is not given up before
// another has taken its place.
func (p *planner) placeStandbys() {
	places := 0
	for _, m := range p.copiers {
		if m != nobody {
			places++
		}
	}
	if p.standbys == 0 || places < 2 {
		return
	}
	tasks := 0
	for _, task := range p.tasks {
		if p.isStateful(task) {
			tasks++
		}
	}
	kept := make([]int, len(p.places))
	most := (tasks*min(p.standbys, places-1) + places - 1) / places
	for t, task := range p.tasks {
		if !p.isStateful(task) {
			continue
		}
		taken := p.takenBy(t)
		for range p.standbys {
			place := p.standby(t, taken, kept, most)
			if place == nobody {
				break
			}
			taken = append(taken, place)
			kept[place]++
			p.copy(t, place)
			if i := slices.IndexFunc(p.ready[t], func(ready int) bool { return !slices.Contains(taken, ready) }); i >= 0 && !p.hasReady(t, place) {
				p.copy(t, p.ready[t][i])
			}
		}
	}
}

// takenBy returns the instance that runs a task, or is about to: no standby is of use there.
func (p *planner) takenBy(t int) []int {
	switch {
	case p.runs[t] != nobody:
		return []int{p.placeOf(p.runs[t])}
	case len(p.copies[t]) > 0:
		return []int{p.copies[t][0].place}
	}
	return nil
}

// copy has an instance keep a copy, unless it does already.
func (p *planner) copy(t, place int) {
	if !slices.ContainsFunc(p.copies[t], func(c planned) bool { return c.place == place }) {
		p.copies[t] = append(p.copies[t], planned{place: place})
	}
}

// standby returns the best instance for one more copy of a task beside those taken, or nobody.
func (p *planner) standby(t int, taken, kept []int, most int) int {
	best, least := nobody, [4]int{}
	for place, m := range p.copiers {
		if m == nobody || slices.Contains(taken, place) {
			continue
		}
		cost := [4]int{0, 0, 2, kept[place]}
		for _, other := range taken {
			if p.zones[other] == p.zones[place] {
				cost[0]++
			}
		}
		if kept[place] >= most {
			cost[1] = 1
		}
		if p.hasReady(t, place) {
			cost[2] = 0
		} else if slices.ContainsFunc(p.warm[t], func(w warmPlace) bool { return w.place == place }) {
			cost[2] = 1
		}
		if best == nobody || slices.Compare(cost[:], least[:]) < 0 {
			best, least = place, cost
		}
	}
	return best
}

// shareCopies writes down which member is told of which copies.
func (p *planner) shareCopies(shares []Share) {
	for t, copies := range p.copies {
		for _, c := range copies {
			share := &shares[p.copiers[c.place]]
			share.Copies = append(share.Copies, p.tasks[t])
			if c.awaited {
				share.Awaited = append(share.Awaited, p.tasks[t])
			}
		}
	}
}

// vacancies returns how many tasks each instance is to get, by place and sub-topology.
func (p *planner) vacancies(room [][]int) [][]int {
	own := p.table()
	for t, m := range p.owner {
		if m != nobody {
			own[m][p.subs[p.tasks[t].Sub]]++
		}
	}
	free := make([][]int, len(p.places))
	for place := range free {
		free[place] = make([]int, len(p.subs))
	}
	for _, m := range p.open {
		for s := range own[m] {
			free[p.placeOf(m)][s] += max(room[m][s]-own[m][s], 0)
		}
	}
	return free
}

// readiness orders the tasks of one owner: the first to go are those whose state is where they would go.
func (p *planner) readiness(t int, vacant [][]int) int {
	own, s, most := p.placeOf(p.owner[t]), p.subs[p.tasks[t].Sub], 0
	for _, w := range p.warm[t] {
		waits := w.place != own && p.copiers[w.place] != nobody && vacant[w.place][s] > 0
		switch {
		case w.place == own:
		case waits && p.hasReady(t, w.place):
			most = max(most, 3)
		case waits:
			most = max(most, 2)
		default:
			most = max(most, 1)
		}
	}
	return most
}
