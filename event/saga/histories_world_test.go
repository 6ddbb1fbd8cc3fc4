//go:build !race

package saga_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// This file has the definitions and the participants of TestGeneratedHistories.

var tripSteps = []string{"mail", "flight", "hotel", "pay", "ticket", "car", "notify", approval}

// approval is the step that waits for an event.
const approval = "approval"

var approvals = stream.NewTopic("approvals", serde.String, serde.JSON[bool]())

func approve(o Order, granted bool) (Order, error) {
	if !granted {
		return o, errDeclined
	}
	return withResult(o, []byte(approval))
}

// needsUndo reports whether a step has an effect that a compensated trip must not keep.
func needsUndo(step string) bool { return step != "mail" && step != "notify" && step != approval }

// A release is one definition of a trip. Each step that needs an Undo has one if it is before the pivot.
type release struct {
	steps []releasedStep
	pivot string // may name no step
}

type releasedStep struct {
	id, name        string
	isCall, retired bool
	parallel        bool // where a definition allows it
	dropsApply      bool // if it is a Call
	attempts        int
}

const tripRetain = 3 * time.Hour

func firstRelease(rng *rand.Rand) release {
	r := release{pivot: "pay"}
	for _, id := range tripSteps[:5] {
		r.steps = append(r.steps, releasedStep{
			id: id, name: id, isCall: rng.IntN(4) == 0, parallel: rng.IntN(2) == 0, attempts: 1 + rng.IntN(2),
		})
	}
	if rng.IntN(3) == 0 {
		r = r.withStep(approval, rng.IntN(6))
	}
	for range rng.IntN(3) {
		r = r.next(rng)
	}
	return r
}

func (r release) index(id string) int {
	return slices.IndexFunc(r.steps, func(s releasedStep) bool { return s.id == id })
}

func (r release) has(id string) bool { return r.index(id) >= 0 }

func (r release) withStep(id string, at int) release {
	if !r.has(id) {
		r.steps = slices.Insert(slices.Clone(r.steps), at, releasedStep{id: id, name: id, parallel: at%2 == 0, attempts: 1})
	}
	return r
}

func (r release) withApply() release {
	r.steps = slices.Clone(r.steps)
	for i := range r.steps {
		r.steps[i].dropsApply = false
	}
	return r
}

// withResult adds the result of a step, which is its ID, to the data.
func withResult(o Order, result []byte) (Order, error) {
	o.Receipt += " " + string(result)
	return o, nil
}

// next adds, removes, moves, renames, retires or changes a step, or moves the pivot.
func (r release) next(rng *rand.Rand) release {
	r.steps = slices.Clone(r.steps)
	i := rng.IntN(len(r.steps))
	switch s := &r.steps[i]; rng.IntN(10) {
	case 0:
		return r.withStep(tripSteps[rng.IntN(len(tripSteps))], rng.IntN(len(r.steps)+1))
	case 1:
		if len(r.steps) > 1 {
			r.steps = slices.Delete(r.steps, i, i+1)
		}
	case 2, 3, 4:
		moved := *s
		r.steps = slices.Insert(slices.Delete(r.steps, i, i+1), rng.IntN(len(r.steps)), moved)
	case 5:
		s.name = s.id + "-renamed"
	case 6:
		s.retired = !s.retired
	case 7:
		s.isCall, s.dropsApply, s.attempts = !s.isCall, rng.IntN(2) == 0, 1+rng.IntN(3)
	case 8:
		s.parallel = !s.parallel
	default:
		r.pivot = s.id
	}
	return r
}

func (r release) String() string {
	var text []string
	for _, s := range r.steps {
		notes := fmt.Sprint(s.attempts)
		for i, has := range []bool{s.isCall, s.retired, s.parallel} {
			if has {
				notes += []string{" call", " retired", " parallel"}[i]
			}
		}
		text = append(text, s.name+"("+notes+")")
	}
	return strings.Join(text, " ") + ", pivot " + r.pivot
}

func (r release) topology(participant func(saga.Command) error) *stream.Topology {
	never := func(Order) bool { return false }
	send := saga.Send(reserves, Order.item)
	call := saga.Call(func(_ context.Context, c saga.Command, o Order) (Order, error) {
		o.Receipt += " " + bookedBy(c).step
		return o, participant(c)
	})
	top := stream.New("shop")
	trip := saga.Saga[Order]{Name: "trip", Replies: replies.Name, Retain: tripRetain}
	// With these steps, all releases have the same topics and stores.
	trip.Steps = []saga.Step[Order]{{Name: "send", Do: send, If: never}, {Name: "call", Do: call, If: never}}
	await := saga.Await(top.Stream(approvals), approve)
	if !r.has(approval) {
		trip.Steps = slices.Insert(trip.Steps, 0, saga.Step[Order]{Name: approval, Do: await, Timeout: time.Minute, If: never})
	}
	passed, mayJoin := false, false
	for _, s := range r.steps {
		step := saga.Step[Order]{Name: s.name, ID: s.id, Do: send, Pivot: s.id == r.pivot, Attempts: s.attempts}
		if s.id == approval {
			step.Do, step.Attempts, step.Timeout = await, 0, time.Minute
		} else if s.isCall {
			step.Do = call
		}
		if s.id != approval && !(s.isCall && s.dropsApply) {
			step.Apply = withResult
		}
		mayBranch := !step.Pivot && (!s.isCall || s.id == approval)
		step.Parallel, mayJoin = s.parallel && mayJoin && mayBranch, mayBranch
		if passed = passed || step.Pivot; !passed && needsUndo(s.id) {
			step.Undo = step.Do
		} else if !passed && s.id == approval {
			step.Undo = send
		}
		if s.retired {
			step.If = never
		}
		trip.Steps = append(trip.Steps, step)
	}
	trip.Run(top, top.Stream(orders)).To(statuses)
	return top
}

type stepState string

const (
	stepNew     stepState = ""
	stepDone    stepState = "done"
	stepRefused stepState = "refused"
	stepUndone  stepState = "undone" // also if the Undo arrived first
)

type bookedStep struct{ tenant, step string }

func bookedBy(c saga.Command) bookedStep { return bookedStep{c.Tenant, strings.Split(c.ID, ":")[1]} }

// participants follow the contract of saga.Command. A restore does not take them back.
type participants struct {
	states  map[bookedStep]stepState
	started map[bookedStep]time.Time // of the saga for which a step was done
}

var errEarlierRun = stream.Permanent(errors.New("an earlier run did it"))

func (p participants) set(b bookedStep, state stepState, started time.Time) {
	if p.states[b] != state {
		p.states[b], p.started[b] = state, started
	}
}

// isRepeat reports whether a command can no longer change anything.
func (p participants) isRepeat(c saga.Command) bool {
	state := p.states[bookedBy(c)]
	return state != stepNew && (c.Undoes == "" || state != stepDone)
}

func (p participants) execute(c saga.Command, refuses bool) error {
	b := bookedBy(c)
	switch state := p.states[b]; {
	case b.step == approval: // a refund, which checkRefund follows
	case refuses && !p.isRepeat(c):
		if !c.Retriable {
			p.set(b, stepRefused, c.Started)
		}
		return errDeclined
	case c.Undoes != "" && state == stepDone && !p.started[b].After(c.Forgotten):
		return errEarlierRun
	case c.Undoes != "":
		p.set(b, stepUndone, c.Started)
	case state == stepRefused, state == stepUndone:
		return errDeclined
	default:
		p.set(b, stepDone, c.Started)
	}
	return nil
}

// effects returns the steps of a tenant that are done and need an Undo.
func (p participants) effects(tenant string) (steps []string) {
	for _, step := range tripSteps {
		if needsUndo(step) && p.states[bookedStep{tenant, step}] == stepDone {
			steps = append(steps, step)
		}
	}
	return steps
}
