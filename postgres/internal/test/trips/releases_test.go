package trips

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The steps with a special role. mail is a Call, approval an Await, and pay the pivot.
const mail, flight, approval, pay, ticket = "mail", "flight", "approval", "pay", "ticket"

var (
	bookings = []string{flight, "hotel", "car", "insurance"} // the steps with an Undo
	notices  = []string{mail, "notify"}                      // a compensated trip may keep these
	allSteps = slices.Concat(bookings, notices, []string{pay, ticket})
)

const (
	attempts = 2

	// No step times out and no saga expires by chance, so the speed of the machine decides no outcome.
	never       = 24 * time.Hour
	shortRetain = 200 * time.Millisecond
)

// A release is one definition of the saga.
type release struct {
	steps  []step
	retain time.Duration
}

type step struct {
	id, name          string
	parallel, retired bool
}

func firstRelease() release {
	r := release{retain: never}
	for _, id := range []string{mail, flight, "hotel", approval, pay, ticket} {
		r.steps = append(r.steps, step{id: id, name: id, parallel: id == "hotel"})
	}
	return r
}

func (r release) index(id string) int {
	return slices.IndexFunc(r.steps, func(s step) bool { return s.id == id })
}

// with adds a step at a position, or moves it there.
func (r release) with(id string, at int) release {
	s := step{id: id, name: id}
	if r.steps = slices.Clone(r.steps); r.index(id) >= 0 {
		i := r.index(id)
		s = r.steps[i]
		r.steps = slices.Delete(r.steps, i, i+1)
	}
	r.steps = slices.Insert(r.steps, min(at, len(r.steps)), s)
	return r
}

// next adds, moves, renames or retires a step, or changes whether it is parallel.
func (r release) next(rng *rand.Rand) release {
	for {
		n := release{slices.Clone(r.steps), r.retain}
		switch s := &n.steps[rng.IntN(len(n.steps))]; rng.IntN(8) {
		case 0:
			s.name += "-renamed"
		case 1:
			s.retired = s.retired || !slices.Contains([]string{flight, approval, pay, ticket}, s.id)
		case 2:
			s.parallel = !s.parallel
		default:
			n = n.with(allSteps[rng.IntN(len(allSteps))], rng.IntN(len(n.steps)+1))
		}
		if n.isValid() && n.String() != r.String() {
			return n
		}
	}
}

// isValid reports whether open sagas can follow the release, and whether it has a parallel step. A trip that waits for its approval
// has always sent its flight and not its payment.
func (r release) isValid() bool {
	pivot, hasBranch := r.index(pay), false
	for i, s := range r.steps {
		if slices.Contains(bookings, s.id) && i > pivot {
			return false
		}
		hasBranch = hasBranch || r.isBranch(i) && !s.retired && !r.steps[i-1].retired
	}
	return hasBranch && r.index(flight) < r.index(approval) && r.index(approval) < pivot && pivot < r.index(ticket)
}

func (r release) isBranch(i int) bool {
	return i > 0 && r.steps[i].parallel && !slices.ContainsFunc(r.steps[i-1:i+1], func(s step) bool { return s.id == mail || s.id == pay })
}

func (r release) String() string {
	var text strings.Builder
	for i, s := range r.steps {
		if r.isBranch(i) {
			text.WriteString("| ")
		}
		if text.WriteString(s.name); s.retired {
			text.WriteString("(retired)")
		}
		text.WriteString(" ")
	}
	return text.String() + "with Retain " + r.retain.String()
}

// topics holds the names of one run.
type topics struct{ app, starts, approvals, replies, commands, statuses string }

func (r release) topology(names topics, execute func(context.Context, saga.Command) error) *stream.Topology {
	top := stream.New(names.app)
	send := saga.Send(stream.NewTopic(names.commands, serde.String, serde.String), stream.Identity[string])
	definition := saga.Saga[string]{Name: "trip", Replies: names.replies, Retain: r.retain, Calls: 4}
	for i, s := range r.steps {
		d := saga.Step[string]{
			Name: s.name, ID: s.id, Do: send, Parallel: r.isBranch(i), Pivot: s.id == pay,
			Timeout: never, Attempts: attempts, Backoff: 10 * time.Millisecond,
		}
		switch {
		case s.id == mail:
			d.Do = saga.Call(func(ctx context.Context, c saga.Command, data string) (string, error) { return data, execute(ctx, c) })
		case s.id == approval:
			d.Do, d.Attempts, d.Backoff = saga.Await(top.Stream(stream.NewTopic(names.approvals, serde.String, serde.JSON[bool]())), approve), 0, 0
		case slices.Contains(bookings, s.id):
			d.Undo = send
		}
		if s.retired {
			d.If = func(string) bool { return false }
		}
		definition.Steps = append(definition.Steps, d)
	}
	definition.Run(top, top.Stream(stream.NewTopic(names.starts, serde.String, serde.String))).
		To(stream.NewTopic(names.statuses, serde.String, serde.JSON[saga.Status[string]]()))
	return top
}

func approve(data string, granted bool) (string, error) {
	if !granted {
		return data, stream.Permanent(errors.New("denied"))
	}
	return data, nil
}
