package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A Union has the rows of all its branches, which have the same column types.
type Union struct {
	Common
	branches []Relation
}

// NewUnion returns the node for UNION ALL.
func NewUnion(at Position, owner *Owner, branches []Relation) *Union {
	u := &Union{newCommon(at, owner, "union", branches[0], branches[0].Columns), branches}
	u.AppendOnly = true
	for _, b := range branches {
		u.AppendOnly, u.watermarked = u.AppendOnly && b.AppendOnly(), u.watermarked && b.From.Info().watermarked
	}
	for i := range u.types {
		if c, ok := u.clockOf(i); ok {
			u.clocks[i] = c
		}
	}
	return u
}

// clockOf returns a clock that holds for a column in every branch.
func (u *Union) clockOf(column int) (all clock, ok bool) {
	for i, b := range u.branches {
		c, ok := b.clock(b.Columns[column])
		if !ok {
			return all, false
		}
		if i == 0 {
			all = c
		}
		if all.window == "" || c.window == "" {
			all.window = ""
		} else {
			all.window = digest(fmt.Sprint(all.window, c.window, c.max-all.max))
		}
		all.min, all.max, all.step = min(all.min, c.min), max(all.max, c.max), gcd(all.step, c.step)
	}
	return all, true
}

func (u *Union) demand() error {
	for i, b := range u.branches {
		u.branches[i].read(b.pick(u.needed(0, len(u.types))))
	}
	return nil
}

func (u *Union) arrange() {
	byText := map[string][]int{}
	for _, column := range u.needed(0, len(u.types)) {
		text := strings.Join(each(u.branches, func(b Relation) string {
			return Input{From: b.From}.format(b.From.Info().physical(b.Columns[column]))
		}), "; ")
		byText[text] = append(byText[text], column)
	}
	var layout []int
	for slot, text := range slices.Sorted(maps.Keys(byText)) {
		layout = append(layout, byText[text][0])
		for _, column := range byText[text] {
			u.slots[column] = slot
		}
	}
	u.Inputs = each(u.branches, func(b Relation) Input { return b.input(nil, b.pick(layout)) })
	u.Signature = "union of " + strings.Join(each(u.Inputs, Input.Signature), "; ")
}
