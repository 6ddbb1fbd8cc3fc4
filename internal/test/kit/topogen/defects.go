package topogen

import (
	"math/rand/v2"
	"slices"

	"github.com/weirstream/weir/internal/test/kit/model/batch"
)

// A defect is a difference between the early releases of a case and the last one.
type defect struct {
	Case                  // as the early releases have it
	affected map[int]bool // the nodes whose output or state differs
	// visibleIn is the node whose declaration shows the defect, so that Weir must notice it. It is -1 if only functions or inputs differ.
	visibleIn int
	// addedTo is set if the first release lacks the affected nodes instead. It lists their inputs.
	addedTo []int
}

// Parameters that only a defect sets.
const (
	formerNames = 1 // the Variant of a processor that has other names for its timer and its fields
	mappedInput = 1 // the B of a view that has a Map before its first input
)

// withDefect leaves out or changes one operator. Sometimes there is no defect.
func (c Case) withDefect(rng *rand.Rand) defect {
	candidates := rng.Perm(len(c.Nodes))
	if i := slices.IndexFunc(candidates, c.hasRareDefect); i >= 0 && rng.IntN(4) > 0 {
		candidates[0] = candidates[i]
	}
	for _, i := range candidates[:(len(c.Nodes)+1)/2] {
		d := defect{Case: c.clone(), affected: map[int]bool{i: true}, visibleIn: -1}
		for j, to := range c.Nodes {
			d.affected[j] = d.affected[j] || slices.ContainsFunc(to.In, func(in int) bool { return d.affected[in] })
		}
		if d.change(i, rng) && d.validate() == nil {
			return d
		}
	}
	return defect{Case: c, visibleIn: -1}
}

// hasRareDefect reports whether a defect in node i is of a kind that few cases can have.
func (c Case) hasRareDefect(i int) bool {
	return slices.Contains([]batch.Op{batch.Join, batch.ProcessState, batch.GroupTable, batch.Top, batch.JoinForeign}, c.Nodes[i].Op)
}

// change puts the defect into node i, and reports whether its operator has one.
func (d *defect) change(i int, rng *rand.Rand) bool {
	n, isVisible := &d.Nodes[i], false
	switch n.Op {
	case batch.Filter, batch.Map, batch.FlatMap, batch.DeleteWhen, batch.TableFilter, batch.TableMap:
		d.bypass(i)
	case batch.GroupTable, batch.Top, batch.JoinForeign:
		switch rng.IntN(3) {
		case 0:
			n.B = mappedInput
		case 1:
			if n.Variant ^= 1; n.Op == batch.Top && rng.IntN(2) == 0 { // the same direction, and another number of rows
				n.Variant ^= 3
			}
		default:
			d.addedTo = n.In
		}
	case batch.JoinTable, batch.Split:
		n.Variant ^= 1
	case batch.Aggregate, batch.Tumbling, batch.Session:
		if n.Op == batch.Tumbling && rng.IntN(2) == 0 {
			n.A, isVisible = 2*n.A, true
			break
		}
		before := node{Node: *n}.method()
		n.Variant ^= 1
		isVisible = len(n.In) == 1 && node{Node: *n}.method() != before
	case batch.Join:
		slices.Reverse(n.In)
		isVisible = !slices.Equal(d.sourcesOf(n.In[0]), d.sourcesOf(n.In[1]))
	case batch.ProcessState, batch.ProcessTimer:
		n.Variant, isVisible = formerNames, true
	default:
		return false
	}
	if isVisible {
		d.visibleIn = i
	}
	return true
}

// bypass connects the consumers of node i to its input.
func (d *defect) bypass(i int) {
	for _, to := range d.Nodes {
		for slot, in := range to.In {
			if in == i {
				to.In[slot] = d.Nodes[i].In[0]
			}
		}
	}
}

func (c Case) sourcesOf(i int) []int { return c.app("", map[int]string{i: scratchTopic}).Sources }
