package saga

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A model is a second statement of the rules, for a definition that keeps its order. It works with step numbers.
type model struct {
	plan   *plan
	faults *faultyFunctions
	hidden int     // a step that the deployed definition lacks, or -1
	byHand [5]bool // the steps that an operator has skipped

	phase          Phase
	step           int
	attempt, left  int
	backoff, stuck bool
	acted          bool
}

func (m *model) open() bool { return m.phase == Running || m.phase == Compensating }

func (m *model) committed() bool {
	return m.step > m.plan.pivot || m.step == m.plan.pivot && m.attempt > 0
}

func (m *model) block() { m.stuck, m.backoff = true, false }

func (m *model) send() {
	if m.block(); !m.faults.failPrepare {
		m.attempt, m.left, m.stuck = m.attempt+1, m.left-1, false
	}
}

func (m *model) goTo(phase Phase, step int) {
	for phase == Compensating && step >= 0 && !m.plan.steps[step].hasUndo {
		step--
	}
	*m = model{plan: m.plan, faults: m.faults, hidden: m.hidden, byHand: m.byHand, phase: phase, step: step}
	switch step {
	case -1:
		m.phase = Compensated
	case len(m.plan.steps):
		m.phase = Completed
	default:
		if m.left = m.plan.steps[step].attempts; phase == Compensating && m.byHand[step] {
			m.block()
		} else {
			m.send()
		}
	}
}

func (m *model) advance() {
	if m.phase == Running {
		m.goTo(Running, m.step+1)
	} else {
		m.goTo(Compensating, m.step-1)
	}
}

func (m *model) timer() {
	if m.hidden >= 0 {
		m.block()
	} else if m.backoff {
		m.send()
	}
}

// reply handles a reply to the current command.
func (m *model) reply(outcome string, attempt int) {
	running := m.phase == Running
	if m.backoff && attempt == m.attempt+1 && outcome != outcomeDone {
		if m.hidden >= 0 {
			m.block()
			return
		}
		m.attempt, m.left, m.backoff = attempt, m.left-1, false
	}
	switch {
	case m.attempt == 0 || outcome != outcomeDone && attempt > m.attempt:
	case m.hidden >= 0:
		m.block()
	case outcome == outcomeDone && m.faults.failApply:
		m.block()
		m.acted = true
	case outcome == outcomeDone:
		m.advance()
	case attempt < m.attempt || m.backoff:
	case outcome == outcomeRefused && running && m.step <= m.plan.pivot && !m.acted:
		m.goTo(Compensating, m.step-1)
	case m.stuck:
	case outcome != outcomePanic && m.left > 0:
		m.backoff = true
	case outcome != outcomePanic && running && m.step < m.plan.pivot:
		m.goTo(Compensating, m.step)
	default:
		m.block()
	}
}

func (m *model) request(action string) {
	switch cancel := action == actionCancel; {
	case cancel && m.phase != Running, !cancel && !m.stuck:
	case m.hidden >= 0:
		m.block()
	case cancel && m.committed():
	case cancel && m.attempt == 0:
		m.goTo(Compensating, m.step-1)
	case cancel:
		m.goTo(Compensating, m.step)
	case action == actionSkip:
		m.byHand[m.step] = m.phase == Running && !m.acted
		m.advance()
	default:
		m.left = m.plan.steps[m.step].attempts
		m.send()
	}
}

type faultyFunctions struct{ failPrepare, failApply bool }

func (f *faultyFunctions) wants(int) (bool, error)       { return true, nil }
func (f *faultyFunctions) applySignal(int, []byte) error { return nil }

func (f *faultyFunctions) prepare(int, bool) error {
	return catchPanic(func() error {
		if f.failPrepare {
			panic("cannot build")
		}
		return nil
	})
}

func (f *faultyFunctions) apply(int, bool, *message) error {
	if f.failApply {
		return errors.New("cannot apply")
	}
	return nil
}

// A ledger is what an idempotent participant knows about one step.
type ledger struct{ done, undone, refused bool }

// A simulation runs one saga against participants, over a network that loses, delays, repeats and corrupts records.
type simulation struct {
	t   *testing.T
	rng *rand.Rand

	badCode  bool // user functions fail, and deployments lose steps
	deployed *plan
	faults   faultyFunctions
	saga     progress
	now      int64
	timer    int64 // 0 if it is not set
	model    model

	ledgers  []ledger
	commands []Command
	replies  [][]byte
	log      []*message // the reply topic
	history  []string
	seen     map[string]int // situations, to show that the test reaches them
}

const simulatedID = "0123456789abcdef0123456789abcdef"

func newSimulation(t *testing.T, seed uint64, seen map[string]int) *simulation {
	rng := rand.New(rand.NewPCG(seed, 1))
	n := 1 + rng.IntN(5)
	p := &plan{pivot: rng.IntN(n + 1), retain: 1000}
	for i := range n {
		p.steps = append(p.steps, stepPlan{
			name: fmt.Sprint("step", i), hasUndo: i < p.pivot && rng.IntN(5) > 0, timeout: 100, backoff: 10, attempts: 1 + rng.IntN(3),
		})
	}
	s := &simulation{t: t, rng: rng, deployed: p, saga: progress{ID: simulatedID}, now: 1, ledgers: make([]ledger, n), seen: seen}
	s.history = []string{fmt.Sprintf("seed %d, %+v", seed, *p)}
	s.badCode = seed%4 != 0
	s.model = model{plan: p, faults: &s.faults, hidden: -1}
	return s
}

func (s *simulation) check(ok bool, rule string) {
	if !ok {
		s.t.Helper()
		require.FailNow(s.t, rule, "saga %+v\nmodel %+v\nledgers %+v\n%q", s.saga, s.model, s.ledgers, s.history)
	}
}

var progressSerde = serde.Lossless(serde.MsgPack[progress]())

// run performs a transition on the stored form of the saga, checks it, and applies its effects.
func (s *simulation) run(what string, f func(*transition)) {
	s.history = append(s.history, what)
	before := s.saga
	stored, err := progressSerde.Append(nil, before)
	require.NoError(s.t, err)
	loaded, err := progressSerde.Decode(stored)
	require.NoError(s.t, err)
	t := &transition{progress: loaded, plan: s.deployed, user: &s.faults, now: s.now}
	f(t)
	s.saga = t.progress
	s.check(t.changed != reflect.DeepEqual(before, s.saga), "changed reports every change")
	s.check(!t.changed || s.saga.Version == before.Version+1, "each change has its own version")
	s.check(!before.ended() || !t.changed && !t.send, "an ended saga stays as it is")
	s.check(t.Pivot >= before.Pivot, "the pivot state only grows")
	s.check((t.why != nil) == (t.ignored > stale), "only unknown and rejected messages have an error")
	if t.Stuck {
		s.timer = 0
	} else if t.changed || t.timeout {
		s.timer = t.wake
		s.check(s.timer > s.now, "a saga that is not stuck has a timer")
	}
	if t.timeout {
		s.replies = append(s.replies, (&message{ID: t.commandID(), Attempt: t.Attempt, Outcome: outcomeTimeout}).encode())
	}
	if t.send {
		s.commands = append(s.commands, Command{ID: t.commandID(), Attempt: t.Attempt, Retriable: t.retriable()})
	}
	m := &s.model
	s.check(t.Phase == m.phase && t.Attempt == m.attempt && t.Stuck == m.stuck && t.Backoff == m.backoff, "the state equals the model's")
	s.check(!m.open() || t.Step == m.plan.steps[m.step].name, "the step equals the model's")
	isNew := t.Attempt > 0 && (t.Attempt != before.Attempt || t.commandID() != before.commandID())
	if t.undoing() && m.byHand[m.step] && t.Stuck && t.Attempt == 0 {
		s.seen["undo of a skipped step"]++
	}
	s.check(t.send == (isNew && !t.Backoff && !t.Stuck), "each attempt is sent once")
}

func (s *simulation) fire() {
	if s.timer == 0 || s.saga.ended() {
		return
	}
	s.now, s.timer = s.timer, 0
	s.model.timer()
	s.run("timer", (*transition).fire)
	s.check(s.saga.Stuck || s.timer != 0, "a fired timer is set again")
}

// take picks a record in any order. While faults are on, it may stay for another delivery.
func take[T any](s *simulation, queue *[]T, faulty bool) T {
	i := max(len(*queue)-1-int(s.rng.ExpFloat64()), 0)
	record := (*queue)[i]
	if !faulty || s.rng.IntN(4) > 0 {
		*queue = slices.Delete(*queue, i, i+1)
	}
	return record
}

// execute is a participant that follows the contract of Command.
func (s *simulation) execute(c Command, faulty bool) {
	l := &s.ledgers[s.model.plan.index(stepOf(c.ID))]
	undo := c.ID != simulatedID+":"+stepOf(c.ID)
	reply := message{ID: c.ID, Attempt: c.Attempt, Outcome: outcomeDone}
	switch roll := s.rng.IntN(16); {
	case faulty && roll < 3:
		reply.Outcome = outcomeFailed
	case faulty && roll == 3:
		reply.Outcome = outcomePanic
	case faulty && roll < 6 && !l.done:
		l.refused = l.refused || !c.Retriable
		reply.setError(stream.Permanent(errors.New("no")))
	case undo:
		l.undone, l.refused = l.done, !l.done
	case l.refused:
		reply.Outcome = outcomeRefused
	default:
		if l.done = true; faulty && roll < 8 {
			reply.Outcome = outcomeFailed
		}
	}
	s.replies = append(s.replies, reply.encode())
}

func (s *simulation) deliver(value []byte) {
	m, err := decodeMessage(value)
	require.NoError(s.t, err)
	if s.model.open() && m.ID == s.saga.commandID() {
		s.seen[fmt.Sprint(m.Outcome, " ", s.situation())]++
		s.model.reply(m.Outcome, m.Attempt)
	}
	s.log = append(s.log, m)
	s.run(string(value), func(t *transition) {
		t.receive(m)
		s.check(t.changed != (t.ignored != notIgnored), "a reply has an effect or is counted")
		s.check(t.owns(m.ID) || t.ignored == unknown, "a reply to another saga is unknown")
	})
}

func (s *simulation) situation() string {
	switch p := s.saga; {
	case p.ended():
		return string(p.Phase)
	case s.model.hidden >= 0:
		return "unknown step"
	case p.Stuck:
		return string(p.Phase) + " stuck"
	case p.Backoff:
		return string(p.Phase) + " backoff"
	}
	return string(s.saga.Phase) + " waiting"
}

func (s *simulation) request(action string) {
	if action == actionSkip && s.model.hidden >= 0 {
		return // the step numbers would no longer apply; see TestChangedDefinition
	}
	s.seen[action+" "+s.situation()]++
	if action == actionSkip && s.saga.Stuck { // the operator has done the work by hand
		l := &s.ledgers[s.model.step]
		if s.saga.undoing() {
			l.undone, l.refused = l.done, !l.done
		} else {
			l.done, l.refused = true, false
		}
	}
	if s.model.open() {
		s.model.request(action)
	}
	s.log = append(s.log, &message{Action: action})
	s.run(action, func(t *transition) { t.receive(&message{Action: action}) })
}

// redeploy renames or removes a step that the saga has reached, or restores the definition.
func (s *simulation) redeploy(restore bool) {
	if s.deployed, s.model.hidden = s.model.plan, -1; restore || !s.model.open() {
		return
	}
	changed, i := *s.model.plan, s.rng.IntN(s.model.step+1)
	changed.steps = slices.Clone(changed.steps)
	if changed.steps[i].name = "renamed"; s.rng.IntN(2) == 0 {
		changed.steps = slices.Delete(changed.steps, i, i+1)
	}
	s.deployed, s.model.hidden = &changed, i
	s.history = append(s.history, fmt.Sprint("hide step", i))
}

func (s *simulation) randomEvent() {
	s.faults = faultyFunctions{failPrepare: s.badCode && s.rng.IntN(12) == 0, failApply: s.badCode && s.rng.IntN(12) == 0}
	switch roll := s.rng.IntN(100); {
	case roll < 30 && len(s.commands) > 0:
		s.execute(take(s, &s.commands, true), true)
	case roll < 62 && len(s.replies) > 0:
		s.deliver(take(s, &s.replies, true))
	case roll < 76:
		s.fire()
	case roll < 79 && len(s.commands) > 0:
		take(s, &s.commands, false)
	case roll < 82 && len(s.replies) > 0:
		value := take(s, &s.replies, false)
		_, err := decodeMessage(value[:s.rng.IntN(len(value))])
		s.check(err != nil, "a truncated reply is malformed")
	case roll < 84: // from the saga that had this key before
		s.deliver(Command{ID: deriveID("earlier") + ":" + s.saga.Step, Attempt: 1}.Reply(nil, nil))
	case roll < 86:
		s.deliver(Command{ID: s.saga.commandID(), Attempt: s.saga.Attempt + 1 + s.rng.IntN(2)}.Reply(nil, errors.New("early")))
	case roll < 94:
		s.request([]string{actionRetry, actionRetry, actionRetry, actionSkip, actionSkip, actionCancel}[s.rng.IntN(6)])
	case s.badCode:
		s.redeploy(s.rng.IntN(3) > 0)
	}
}

// settle ends all faults, and delivers everything that is still in flight.
func (s *simulation) settle() {
	s.faults = faultyFunctions{}
	s.redeploy(true)
	for n := 0; !s.saga.ended() || len(s.commands)+len(s.replies) > 0; n++ {
		s.check(n < 1000, "the saga ends once the faults stop")
		switch {
		case len(s.commands) > 0:
			s.execute(take(s, &s.commands, false), false)
		case len(s.replies) > 0:
			s.deliver(take(s, &s.replies, false))
		case s.saga.Stuck:
			s.request(actionRetry)
		default:
			s.fire()
		}
	}
}

func (s *simulation) checkOutcome() {
	for i, l := range s.ledgers {
		switch step := s.model.plan.steps[i]; {
		case s.saga.Phase == Completed:
			s.check(l.done && !l.undone, "a completed saga has done every step and undone none")
		case i >= s.model.plan.pivot:
			s.check(!l.done, "a compensated saga has not done the pivot or a later step")
		case step.hasUndo:
			s.check(l.done == l.undone, "a compensated saga has undone whatever was done")
		}
	}
	s.now = s.timer
	s.run("expiry", func(t *transition) {
		t.fire()
		s.check(t.expired && t.now == t.Updated+s.deployed.retain, "an ended saga expires after Retain")
	})
}

// checkReplay reads the reply topic again without any timer, as after the restore of an old savepoint.
func (s *simulation) checkReplay() {
	t := &transition{progress: progress{ID: simulatedID}, plan: s.deployed, user: &s.faults}
	t.start()
	for _, m := range s.log {
		t = &transition{progress: t.progress, plan: t.plan, user: t.user}
		t.receive(m)
	}
	s.check(t.Phase == s.saga.Phase && t.Cause == s.saga.Cause, "a replay reaches the same outcome")
}

func TestModelOfTransitions(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(tier.Size(4000, 20000)) {
		s := newSimulation(t, seed, seen)
		s.model.goTo(Running, 0)
		s.run("start", (*transition).start)
		for range s.rng.IntN(80) {
			s.randomEvent()
		}
		s.settle()
		s.checkOutcome()
		if !s.badCode {
			s.checkReplay()
		}
	}
	for _, event := range []string{
		outcomeDone, outcomeRefused, outcomeFailed, outcomeTimeout, outcomePanic, actionRetry, actionSkip, actionCancel,
	} {
		for _, phase := range []Phase{Running, Compensating} {
			for _, wait := range []string{"waiting", "backoff", "stuck"} {
				require.Contains(t, seen, fmt.Sprint(event, " ", phase, " ", wait))
			}
		}
	}
	for _, situation := range []string{
		"done unknown step", "retry unknown step", "cancel unknown step", "cancel completed", "skip compensated", "undo of a skipped step",
	} {
		require.Contains(t, seen, situation)
	}
}
