package saga

import "slices"

// The rules of a saga act on one open step, whose state is in the fields of progress. While a parallel group runs, its other open
// steps wait in Branches, and a transition first focuses on the step that it concerns, by exchanging the two. These invariants hold
// between transitions:
//
//   - There are branches only in the phase Running. No later step starts until all are finished.
//   - If a step is stuck, the focus is on a stuck one, so the saga as a whole is stuck and has no timer. The other steps still accept
//     replies, and an operator's request gives them new attempts.
//   - Otherwise the saga's timer is set to the earliest deadline.
//
// A transition sends at most one command. The coordinator therefore follows it with one for each branch that is not yet launched.

// A branch is the state of an open step. The fields mean the same as in progress, and the MessagePack names are a stored format.
type branch struct {
	Step    string `msgpack:"s" json:"step"`
	Attempt int    `msgpack:"a,omitempty" json:"attempt,omitempty"`
	Spent   int    `msgpack:"n,omitempty" json:"-"`
	Backoff bool   `msgpack:"b,omitempty" json:"backoff,omitempty"`
	Stuck   bool   `msgpack:"k,omitempty" json:"stuck,omitempty"`
	Acted   bool   `msgpack:"x,omitempty" json:"-"`
	Error   string `msgpack:"e,omitempty" json:"error,omitempty"`
	Wake    int64  `msgpack:"W,omitempty" json:"-"`
}

func (b branch) isLaunched() bool { return b.Attempt > 0 || b.Stuck }

func (t *transition) branch() branch {
	b := branch{t.Step, t.Attempt, t.Spent, t.Backoff, t.Stuck, t.Acted, t.Error, t.Wake}
	if t.wake != 0 {
		b.Wake = t.wake
	}
	return b
}

func (t *transition) setBranch(b branch) {
	t.Step, t.Attempt, t.Spent, t.Backoff, t.Stuck, t.Acted, t.Error = b.Step, b.Attempt, b.Spent, b.Backoff, b.Stuck, b.Acted, b.Error
	t.Wake, t.wake = b.Wake, 0
}

func (p *progress) branchSteps() (steps []string) {
	for _, b := range p.Branches {
		steps = append(steps, b.Step)
	}
	return steps
}

// focus exchanges the current step with the first branch that matches, and reports whether there is one.
func (t *transition) focus(matches func(branch) bool) bool {
	i := slices.IndexFunc(t.Branches, matches)
	if i >= 0 {
		b := t.Branches[i]
		t.Branches = slices.Concat(t.Branches[:i], []branch{t.branch()}, t.Branches[i+1:]) // the loaded row shares the old slice
		t.setBranch(b)
	}
	return i >= 0
}

// focusOn turns to the step that a message concerns.
func (t *transition) focusOn(step string) {
	if current := t.Step; t.focus(func(b branch) bool { return b.Step == step }) {
		t.unfocused = current
	}
}

// stickAll makes the saga stuck for a reason that concerns all its steps. Only the step that had the focus is marked. Others would
// keep that reason after an operator has dealt with it, and a second skip would then count them as done.
func (t *transition) stickAll(reason string) {
	t.focusOn(t.unfocused)
	t.unfocused = ""
	t.stick(reason)
}

// restartBranches gives the branches of a stuck saga new attempts, because their deadlines may have passed and their replies been ignored.
func (t *transition) restartBranches() {
	t.Branches = slices.Clone(t.Branches)
	for i := range t.Branches {
		if b := &t.Branches[i]; !b.Stuck && b.isLaunched() {
			b.Backoff, b.Spent, b.Wake = true, b.Attempt, t.now
		}
	}
}

func (t *transition) focusOnEarliest() {
	for t.focus(func(b branch) bool { return b.Wake < t.Wake }) {
	}
}

// fork adds the unfinished steps that run in parallel with step i.
func (t *transition) fork(i int) {
	for _, s := range t.plan.steps[i+1:] {
		if !s.parallel {
			return
		}
		if !t.isFinished(s.name) {
			t.Branches = append(t.Branches, branch{Step: s.name})
		}
	}
}

// launch sends the first command of a branch, if one is waiting for that.
func (t *transition) launch() {
	if t.focus(func(b branch) bool { return !b.isLaunched() }) {
		t.sendCommand()
	}
}

// resumeBranch replaces the current step, which is finished, with a branch. It reports whether there is one.
func (t *transition) resumeBranch() bool {
	if len(t.Branches) == 0 {
		return false
	}
	b := t.Branches[0]
	t.dropBranches([]string{b.Step})
	t.setBranch(b)
	t.change()
	if !b.isLaunched() {
		t.sendCommand()
	} else if len(t.Branches) == 0 {
		t.Wake, t.wake = 0, max(b.Wake, t.now+1)
	}
	return true
}

func (t *transition) dropBranches(steps []string) {
	var rest []branch
	for _, b := range t.Branches {
		if !slices.Contains(steps, b.Step) {
			rest = append(rest, b)
		}
	}
	t.Branches = rest
}

// mergeBranches restores the invariants at the end of a transition, once its command has been sent.
func (t *transition) mergeBranches() {
	if len(t.Branches) == 0 {
		t.Wake = 0
		return
	}
	if t.Wake = t.branch().Wake; !t.Stuck {
		t.focus(func(b branch) bool { return b.Stuck })
	}
	t.wake = t.Wake
	for _, b := range t.Branches {
		if b.isLaunched() {
			t.wake = min(t.wake, b.Wake)
		}
	}
	t.wake = max(t.wake, t.now+1) // a timer's callback can set it only to a later time
}
