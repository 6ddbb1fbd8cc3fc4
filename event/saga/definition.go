package saga

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const (
	defaultTimeout  = 30 * time.Second
	defaultBackoff  = time.Second
	defaultAttempts = 5
	defaultRetain   = 30 * 24 * time.Hour
	defaultCalls    = 64
)

// A plan is the part of a saga's definition that decides its transitions. Durations are in milliseconds.
type plan struct {
	steps  []stepPlan
	pivot  int // index into steps; len(steps) if there is no pivot
	retain int64
}

type stepPlan struct {
	name             string // Step.ID, under which the step is stored
	label            string // Step.Name
	hasUndo          bool
	doCalls          bool // Do is a Call
	undoCalls        bool
	awaits           bool // Do is an Await
	parallel         bool
	timeout, backoff int64
	attempts         int
	sources          []int // of an Await; see callhooks.SourcesOf
}

// timeoutOf returns the timeout of one attempt. That of an Await may be days, which is too long to wait for the reply to its Undo.
func (s *stepPlan) timeoutOf(undo bool) int64 {
	if undo && s.awaits {
		return defaultTimeout.Milliseconds()
	}
	return s.timeout
}

// index returns the position of the named step, or -1.
func (p *plan) index(name string) int {
	return slices.IndexFunc(p.steps, func(s stepPlan) bool { return s.name == name })
}

func (p *plan) isAwait(name string) bool {
	i := p.index(name)
	return i >= 0 && p.steps[i].awaits
}

// label returns the name that users see for a stored step.
func (p *plan) label(name string) string {
	if i := p.index(name); i >= 0 {
		return cmp.Or(p.steps[i].label, name)
	}
	return name
}

// A definition is a validated Saga with its defaults. It does not change after Run, and all tasks share it.
type definition[S any] struct {
	plan
	name, replies string
	names         func() []string // see upgrade.go
	calls         int
	actions       [][2]boundAction[S] // by step: Do, then Undo
	callsTag      stream.Tag[S]
	dataSerde     func() (serde.Serde[S], error)
}

// A boundAction is an Action in its place in a saga.
type boundAction[S any] struct {
	Action[S]
	eventType string
	wanted    func(S) bool
	apply     applyFunc[S]
	emit      emitFunc[S]
}

func (d *definition[S]) action(step int, undo bool) *boundAction[S] {
	if undo {
		return &d.actions[step][1]
	}
	return &d.actions[step][0]
}

func newDefinition[S any](s Saga[S]) (*definition[S], error) {
	d := &definition[S]{
		plan: plan{pivot: len(s.Steps), retain: cmp.Or(s.Retain, defaultRetain).Milliseconds()},
		name: s.Name, replies: s.Replies, calls: cmp.Or(s.Calls, defaultCalls), callsTag: stream.NewTag[S]("calls"),
	}
	var errs []error
	for _, problem := range s.problems() {
		errs = append(errs, fmt.Errorf("saga %s: %s", s.Name, problem))
	}
	for i, step := range s.Steps {
		for _, problem := range step.problems(&d.plan, s.Replies) {
			errs = append(errs, fmt.Errorf("saga %s: step %d (%q): %s", s.Name, i+1, step.Name, problem))
		}
		if step.Pivot {
			d.pivot = min(d.pivot, i)
		}
		d.steps = append(d.steps, stepPlan{
			name: step.id(), label: step.Name, hasUndo: step.Undo.kind != noAction, attempts: cmp.Or(step.Attempts, defaultAttempts),
			doCalls: step.Do.kind == callAction, undoCalls: step.Undo.kind == callAction,
			awaits: step.Do.kind == awaitAction, parallel: step.Parallel,
			timeout: cmp.Or(step.Timeout, defaultTimeout).Milliseconds(), backoff: cmp.Or(step.Backoff, defaultBackoff).Milliseconds(),
		})
		d.actions = append(d.actions, [2]boundAction[S]{
			{Action: step.Do, eventType: s.Name + ":" + step.id(), wanted: step.If, apply: step.Apply},
			{Action: step.Undo, eventType: s.Name + ":" + step.id() + undoSuffix},
		})
	}
	return d, errors.Join(errs...)
}

// A problemList collects the faults of a definition.
type problemList []string

func (l *problemList) addIf(faulty bool, problem string) {
	if faulty {
		*l = append(*l, problem)
	}
}

func invalidDuration(d time.Duration) bool { return d != 0 && d < time.Millisecond }

func (s Saga[S]) problems() (l problemList) {
	l.addIf(s.Replies == "", "Replies is empty; name the topic for replies")
	l.addIf(len(s.Steps) == 0, "it has no steps")
	l.addIf(invalidDuration(s.Retain), "Retain must be at least 1ms, or zero for the default")
	l.addIf(s.Calls < 0, "Calls must not be negative")
	return l
}

var validStepName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

func (s Step[S]) id() string { return cmp.Or(s.ID, s.Name) }

// problems checks a step against the steps before it.
func (s Step[S]) problems(before *plan, replies string) (l problemList) {
	afterPivot := before.pivot < len(before.steps)
	l.addIf(!validStepName.MatchString(s.Name), "the name must have 1 to 64 letters, digits, dots, hyphens or underscores")
	l.addIf(s.ID != "" && !validStepName.MatchString(s.ID), "the ID must have 1 to 64 letters, digits, dots, hyphens or underscores")
	sameName := slices.ContainsFunc(before.steps, func(earlier stepPlan) bool { return earlier.label == s.Name })
	l.addIf(sameName, "an earlier step has the same name")
	l.addIf(!sameName && before.index(s.id()) >= 0, "an earlier step has the same ID; give the new step another one")
	l.addIf(s.Do.kind == noAction, "Do is not set; use saga.Send, saga.Call or saga.Await")
	l.addIf(s.Pivot && afterPivot, "an earlier step is already the pivot")
	l.addIf(s.Undo.kind != noAction && (s.Pivot || afterPivot),
		"Undo would never run, because the pivot and later steps are not compensated"+remedy.List(
			"remove it",
			"move the pivot",
		))
	l.addIf(invalidDuration(s.Timeout), "Timeout must be at least 1ms, or zero for the default")
	l.addIf(invalidDuration(s.Backoff), "Backoff must be at least 1ms, or zero for the default")
	l.addIf(s.Attempts < 0, "Attempts must not be negative")
	for _, a := range []Action[S]{s.Do, s.Undo} {
		l.addIf(a.kind != noAction && a.build == nil && a.call == nil && a.connect == nil, "the function of an action is nil")
		l.addIf(a.kind == sendAction && a.topic == replies, "a command is sent to the reply topic; use another topic")
	}
	l.addIf(s.Undo.kind == awaitAction, "Undo cannot be an Await")
	if s.Do.kind == awaitAction {
		l.addIf(s.Timeout == 0, "Timeout is not set; say how long the saga waits")
		l.addIf(s.Apply != nil, "an Await sends no command, so it cannot have Apply")
		l.addIf(s.Undo.kind == noAction && (s.Attempts != 0 || s.Backoff != 0),
			"an Await sends no command, so it cannot have Attempts or Backoff without an Undo")
	}
	if previous := len(before.steps) - 1; s.Parallel && previous < 0 {
		l.addIf(true, "the first step has no step to be Parallel with")
	} else if s.Parallel {
		l.addIf(s.Pivot || before.pivot == previous, "the pivot cannot run in parallel, because another branch could fail after it was sent")
		l.addIf(s.Do.kind == callAction || before.steps[previous].doCalls,
			"a Call cannot run in parallel, because its result would replace those of the other branches"+remedy.List(
				"use saga.Send",
				"do the parallel work within one Call",
			))
	}
	return l
}

// onceSerde defers the lookup of the serde for S, because Topology.Use may be called after Run.
func onceSerde[S any](top *stream.Topology) func() (serde.Serde[S], error) {
	return sync.OnceValues(func() (serde.Serde[S], error) { return top.Serde[S]() })
}
