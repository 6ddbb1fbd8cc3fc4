package streamtest

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
)

// A schedule is one Shuffle case: an ordering of the input steps, interleaved with injected faults.
type schedule struct {
	seed    uint64
	variant int // index into variants; its crashes appear as actions
	actions []action
}

// An action is an input step or an injected fault.
type action struct {
	step int            // step index, or a negative action constant
	n    int            // worker count for a rescale; record count for a resend
	at   topicPartition // partition of a resend
}

const (
	actionCrash = -1 - iota
	actionCrashAndWipe
	actionRescale
	actionResend
)

// inOrder returns a schedule that runs steps without faults.
func inOrder(steps []int) schedule {
	c := schedule{seed: 1}
	for _, n := range steps {
		c.actions = append(c.actions, action{step: n})
	}
	return c
}

// schedule derives a schedule from a seed. If there are no more orderings than cases, consecutive seeds enumerate them
// all.
func (in *Input) schedule(seed uint64) schedule {
	rng := rand.New(rand.NewPCG(seed, 1))
	number, total := new(big.Int).SetUint64(seed-1), in.countPermutations()
	if total.Cmp(big.NewInt(int64(in.opts.cases))) > 0 {
		for number.BitLen() < total.BitLen()+64 {
			number.Add(number.Lsh(number, 64), new(big.Int).SetUint64(rng.Uint64()))
		}
	}
	c := schedule{seed: seed, variant: rng.IntN(len(variants))}
	between := in.faults(rng, c.variant)
	for i, step := range in.permutation(number.Mod(number, total)) {
		c.actions = append(append(c.actions, action{step: step}), between(i+1, in.steps[step].at)...)
	}
	return c
}

// faults returns a function that picks the faults to inject after the n-th step, which sent a record to partition at.
func (in *Input) faults(rng *rand.Rand, variant int) func(n int, at topicPartition) []action {
	var o options
	all(variants[variant].opts...)(&o)
	crash := action{step: actionCrash}
	if o.wipe {
		crash.step = actionCrashAndWipe
	}
	rescale := rng.IntN(2) == 0
	return func(n int, at topicPartition) (list []action) {
		if in.opts.duplicates && at.topic != "" && rng.IntN(4) == 0 {
			list = append(list, action{step: actionResend, n: 1 + rng.IntN(3), at: at})
		}
		if o.crashEvery > 0 && n%o.crashEvery == 0 {
			list = append(list, crash)
		}
		if rescale && rng.IntN(4) == 0 {
			list = append(list, action{step: actionRescale, n: 1 + rng.IntN(3)})
		}
		return list
	}
}

// apply performs an action on the driver.
func (in *Input) apply(d *Driver, m action) {
	switch m.step {
	case actionCrash:
		d.Crash()
	case actionCrashAndWipe:
		d.CrashAndWipe()
	case actionRescale:
		d.Rescale(m.n)
	case actionResend:
		d.resend(m.at, m.n)
	default:
		in.steps[m.step].do(d)
	}
}

// text describes the action for a failure report. number maps step indexes to the report's numbering.
func (m action) text(number map[int]int) string {
	switch m.step {
	case actionCrash:
		return "a crash"
	case actionCrashAndWipe:
		return "a crash that loses the disk"
	case actionRescale:
		return fmt.Sprintf("a rescale to %d workers", m.n)
	case actionResend:
		return fmt.Sprintf("a resend of the last %d records of %v", m.n, m.at)
	}
	return fmt.Sprint(number[m.step])
}

// steps returns the indexes of the schedule's input steps, sorted.
func (c schedule) steps() (list []int) {
	for _, m := range c.actions {
		if m.step >= 0 {
			list = append(list, m.step)
		}
	}
	slices.Sort(list)
	return list
}

// smaller returns shrinking candidates: with runs of actions removed (from half of them down to one), without the
// variant, and closer to input order.
func (c schedule) smaller() (list []schedule) {
	for size := (len(c.actions) + 1) / 2; size > 0; size /= 2 {
		for i := len(c.actions); i > 0; i -= size {
			simpler := c
			simpler.actions = slices.Delete(slices.Clone(c.actions), max(i-size, 0), i)
			list = append(list, simpler)
		}
	}
	if c.variant > 0 {
		simpler := c
		simpler.variant = 0
		list = append(list, simpler)
	}
	for i, m := range c.actions {
		simpler := c
		simpler.actions = slices.Clone(c.actions)
		switch {
		case m.step == actionResend && m.n > 1:
			simpler.actions[i].n--
		case i > 0 && m.step >= 0 && m.step < c.actions[i-1].step:
			simpler.actions[i-1], simpler.actions[i] = m, c.actions[i-1]
		default:
			continue
		}
		list = append(list, simpler)
	}
	return list
}

// causes lists the factors present in a minimized failing schedule.
func (c schedule) causes() string {
	var order, duplicates, restart bool
	last := -1
	for _, m := range c.actions {
		switch {
		case m.step == actionResend:
			duplicates = true
		case m.step < 0:
			restart = true
		default:
			order, last = order || m.step < last, m.step
		}
	}
	var list []string
	for _, cause := range []struct {
		is   bool
		text string
	}{
		{order, "record order"}, {duplicates, "duplicate records"}, {restart, "restarts"},
		{c.variant > 0, "commit timing or cache size"},
	} {
		if cause.is {
			list = append(list, cause.text)
		}
	}
	return strings.Join(list, " and ")
}
