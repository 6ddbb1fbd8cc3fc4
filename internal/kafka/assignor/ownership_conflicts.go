package assignor

// unassigned is the index that stands for no member or no instance.
const unassigned = -1

// claims is the task ownership derived from the members' claims, before balancing. Tasks and members are indexes into
// the planner's slices.
type claims struct {
	owner    []int  // by task: the member with the only valid claim, or unassigned
	withheld []bool // by task: has no valid owner, but a claimant must revoke it first
	rejoin   []bool // by member: must rejoin before a withheld task can be assigned
}

// resolveClaims determines task ownership for a generation, following the rules in the package documentation. Claims of
// rejected members are treated as stale: they confer no ownership, and an otherwise unowned task is withheld.
func resolveClaims(generation int32, index map[Task]int, members []Member) claims {
	c := claims{
		owner:    make([]int, len(index)),
		withheld: make([]bool, len(index)),
		rejoin:   make([]bool, len(members)),
	}
	valid := make([][]int, len(index))
	stale := make([][]int, len(index))
	for m, member := range members {
		for _, task := range sortedTasks(member.Owned) {
			t, known := index[task]
			switch {
			case !known:
			case !member.Refused && member.Generation == generation-1:
				valid[t] = append(valid[t], m)
			default:
				stale[t] = append(stale[t], m)
			}
		}
	}
	for t := range c.owner {
		c.owner[t] = unassigned
		if len(valid[t]) == 1 {
			c.owner[t] = valid[t][0]
			continue
		}
		for _, m := range append(valid[t], stale[t]...) {
			c.withheld[t] = true
			c.rejoin[m] = true
		}
	}
	return c
}
