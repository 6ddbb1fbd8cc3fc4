//go:build !race

package saga_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/job/sagacheck"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var historySeed = flag.Int("histories.seed", 1, "the first seed of TestGeneratedHistories")

var tenants = []string{"acme", "globex"} // they use the same key

// An action is something that happened to the job. Repeating the actions up to a savepoint rebuilds its state.
type action struct {
	start   string    // a tenant
	message []byte    // for the reply topic
	signal  *bool     // for the topic of approvals
	tenant  string    // of a message or signal
	at      time.Time // the timestamp of a record
	sleep   time.Duration
	stopped bool // the job is down from the start of the sleep to the next deploy
	deploy  *release
	written bool // the job wrote the message itself, and has already read it
}

// A savepoint is a position in the actions and calls of a history.
type savepoint struct{ actions, calls int }

// A history runs the trips of two tenants through releases, restores, repeats and faults.
type history struct {
	t    *testing.T
	rng  *rand.Rand
	text []string
	seen map[string]int

	releases, restores, faulty bool
	reruns                     bool // a start may be repeated after Retain

	// Outside the job.
	world    participants
	commands []saga.Command // in flight
	executed []saga.Command // may be repeated at any age
	replies  [][]byte       // in flight
	retired  map[string]bool
	started  map[string]time.Time // by tenant, for the first time

	// The job.
	driver    *streamtest.Driver
	now       time.Time
	release   release
	actions   []action
	calls     []error // the results of Calls
	recorded  []error // while the state is rebuilt: the results that Calls repeat
	saved     *savepoint
	statuses  map[string]saga.Status[Order] // by tenant
	completed map[string]release            // by tenant: the release that completed the trip
	courses   map[string]*course            // by tenant
	forgotten map[string]release            // the same, for a trip that has been started again since
}

func (h *history) note(format string, args ...any) {
	h.text = append(h.text, fmt.Sprintf(format, args...))
}

func (h *history) check(ok bool, format string, args ...any) {
	if !ok {
		require.FailNow(h.t, fmt.Sprintf(format, args...), "%s\nparticipants: %v", strings.Join(h.text, "\n"), h.world.states)
	}
}

func (h *history) execute(c saga.Command) (err error) {
	switch roll := h.rng.IntN(24); {
	case h.faulty && roll == 0:
		err = errDown
	case h.faulty && roll == 1:
		_, err = h.world.execute(c, false), errDown
	default:
		err = h.world.execute(c, h.faulty && roll < 4)
	}
	h.executed = append(h.executed, c)
	h.note("  %s executes %s, attempt %d: %v", c.Tenant, c.ID[33:], c.Attempt, err)
	return err
}

func (h *history) call(c saga.Command) (err error) {
	if len(h.recorded) > 0 {
		err, h.recorded = h.recorded[0], h.recorded[1:]
	} else {
		err = h.execute(c)
	}
	h.calls = append(h.calls, err)
	return err
}

// do applies an action, and returns the commands that the job sends.
func (h *history) do(a action) (sent []saga.Command) {
	switch headers := (event.Meta{Tenant: a.tenant}).Headers(); {
	case a.deploy != nil:
		previous := h.release
		h.release = *a.deploy
		h.retired[approval] = h.retired[approval] || !h.release.has(approval) // see release.topology
		for _, s := range h.release.steps {
			h.retired[s.id] = h.retired[s.id] || s.retired
		}
		for _, c := range h.courses {
			c.follow(previous, h.release)
		}
		if top := h.release.topology(h.call); h.driver == nil {
			h.driver, h.now = streamtest.New(h.t, top, streamtest.Clock(noon), streamtest.Partitions(1)), noon
		} else {
			h.driver.Restore(top)
		}
	case a.start != "":
		h.driver.SendRecord(orders, stream.Record[string, Order]{
			Key: "trip", Value: pen, Time: a.at, Headers: event.Meta{ID: "e1", Tenant: a.start}.Headers(),
		})
	case a.message != nil:
		h.driver.SendRecord(replies, stream.Record[string, []byte]{Key: "trip", Value: a.message, Time: a.at, Headers: headers})
	case a.signal != nil:
		h.driver.SendRecord(approvals, stream.Record[string, bool]{Key: "trip", Value: *a.signal, Time: a.at, Headers: headers})
	case a.stopped:
		_ = h.driver.Fails(func() { h.driver.Restore(stream.New("empty")) })
		h.driver.Sleep(a.sleep)
	default:
		h.driver.Sleep(a.sleep)
	}
	h.now = h.now.Add(a.sleep)
	h.actions = append(h.actions, a)
	written := h.driver.ReceivedBytes(replies.Name)
	if a.message != nil {
		written = written[1:]
	}
	for _, r := range written {
		h.actions = append(h.actions, action{message: r.Value, tenant: string(r.Headers.Get("tenant")), at: r.Time, written: true})
	}
	for _, r := range h.driver.Received(statuses) {
		meta, _ := event.Read(r.Headers)
		if h.statuses[meta.Tenant].Phase == saga.Completed {
			h.forgotten[meta.Tenant] = h.completed[meta.Tenant]
		}
		if h.statuses[meta.Tenant].Step == "" {
			h.courses[meta.Tenant] = &course{isRerun: h.courses[meta.Tenant] != nil}
		}
		h.checkStatus(h.courses[meta.Tenant], r.Value)
		if r.Value.Phase == saga.Completed {
			h.completed[meta.Tenant] = h.courses[meta.Tenant].owed(h.release)
		}
		h.statuses[meta.Tenant] = r.Value
		h.note("    %s: %+v", meta.Tenant, r.Value)
	}
	for _, r := range h.driver.ReceivedBytes(reserves.Name) {
		c, err := saga.CommandOf(r.Headers)
		require.NoError(h.t, err)
		sent = append(sent, c)
	}
	return sent
}

func (h *history) run(a action) {
	if a.at.IsZero() {
		a.at = h.now
	}
	switch {
	case a.deploy != nil:
		h.note("deploy %v", *a.deploy)
	case a.sleep > 0:
		h.note("sleep %v", a.sleep)
	case a.signal != nil:
		h.note("approval of %s: %t", a.tenant, *a.signal)
	default:
		h.note("send %s%s at %v", a.start, a.message, a.at.Sub(noon))
	}
	h.commands = append(h.commands, h.do(a)...)
}

// openCommands returns the records that a restore adds to the reply topic.
func (h *history) openCommands() (records []action) {
	for _, variable := range []string{"trip.saga", "trip.tenant-sagas"} {
		for _, row := range h.driver.Store[string, any](variable) {
			values, err := sagacheck.SentRecords(row)
			require.NoError(h.t, err)
			for _, value := range values {
				records = append(records, action{message: value, at: h.now})
			}
		}
	}
	return records
}

// restore goes back to the savepoint, with its release or the current one, and reads both topics again in some order.
func (h *history) restore() {
	actions, current, now, lines := append(h.actions, h.openCommands()...), h.release, h.now, len(h.text)
	h.recorded = h.calls[:h.saved.calls]
	h.driver, h.actions, h.calls, h.statuses = nil, nil, nil, map[string]saga.Status[Order]{}
	clear(h.forgotten)
	clear(h.courses)
	for _, a := range actions[:h.saved.actions] {
		if !a.written {
			h.do(a)
		}
	}
	h.check(len(h.actions) == h.saved.actions && len(h.recorded) == 0, "the same actions give the same state")
	h.text = append(h.text[:lines], fmt.Sprintf("restore %v", h.release))
	if h.rng.IntN(2) == 0 {
		h.run(action{deploy: &current})
	}
	// After a long time, timers are due, and wait only for the records that the job finds when it starts. It reads those by timestamp.
	isDown := now.Sub(h.now) >= tripRetain
	if isDown {
		h.run(action{sleep: now.Sub(h.now), stopped: true})
	}
	unread := slices.DeleteFunc(slices.Clone(actions[h.saved.actions:]), func(a action) bool { return a.deploy != nil || a.sleep > 0 })
	startsFirst := h.rng.IntN(3) - 1 // or last, or as before
	slices.SortStableFunc(unread, func(a, b action) int { return startsFirst * (min(len(b.start), 1) - min(len(a.start), 1)) })
	for _, a := range unread {
		a.written = false
		h.run(a)
	}
	if isDown {
		h.run(action{deploy: new(h.release)})
	}
}

// pick takes a record, usually a recent one. Among faults, it may stay for another delivery.
func pick[T any](h *history, queue *[]T) T {
	i := max(len(*queue)-1-int(h.rng.ExpFloat64()), 0)
	record := (*queue)[i]
	if !h.faulty || h.rng.IntN(6) > 0 {
		*queue = slices.Delete(*queue, i, i+1)
	}
	return record
}

func (h *history) answer(c saga.Command) {
	h.replies = append(h.replies, c.Reply([]byte(bookedBy(c).step), h.execute(c)))
}

// drain delivers everything that is in flight.
func (h *history) drain() {
	for len(h.commands)+len(h.replies) > 0 {
		if len(h.replies) > 0 {
			h.run(action{message: pick(h, &h.replies)})
		} else {
			h.answer(pick(h, &h.commands))
		}
	}
}

func (h *history) request(what, tenant string) {
	h.run(action{message: fmt.Appendf(nil, `{"action":%q,"tenant":%q}`, what, tenant)})
}

func (h *history) randomEvent() {
	tenant := tenants[h.rng.IntN(len(tenants))]
	switch roll := h.rng.IntN(100); {
	case roll < 10:
		if h.started[tenant] = cmp.Or(h.started[tenant], h.now); h.reruns || h.now.Sub(h.started[tenant]) < tripRetain {
			h.run(action{start: tenant})
		}
	case roll < 38 && len(h.commands) > 0:
		h.answer(pick(h, &h.commands))
	case roll < 68 && len(h.replies) > 0:
		h.run(action{message: pick(h, &h.replies)})
	case roll < 40 && h.release.has(approval):
		granted := h.rng.IntN(4) > 0
		if granted {
			h.world.set(bookedStep{tenant, approval}, stepDone, h.now)
		}
		h.run(action{signal: &granted, tenant: tenant})
	case roll < 68:
	case roll < 71:
		h.run(action{sleep: time.Duration(1+h.rng.IntN(40)) * time.Second})
	case roll < 72 && len(h.commands) > 0:
		pick(h, &h.commands)
	case roll < 73 && len(h.replies) > 0:
		pick(h, &h.replies)
	case roll < 75 && len(h.executed) > 0:
		if c := h.executed[h.rng.IntN(len(h.executed))]; h.world.isRepeat(c) {
			h.answer(c)
		}
	case roll < 77:
		h.drain()
		h.run(action{sleep: 2 * tripRetain})
	case roll < 80:
		h.request("cancel", tenant)
	case roll < 82:
		h.request("retry", tenant)
	case roll < 90 && h.releases:
		h.run(action{deploy: new(h.release.next(h.rng))})
	case roll < 90 || !h.restores:
	case h.saved == nil || roll < 91:
		h.note("savepoint")
		h.saved = &savepoint{len(h.actions), len(h.calls)}
	case roll < 93:
		h.restore()
	}
}

// abandonRun restores a savepoint while commands have taken effect without a reply, which random events rarely do.
func (h *history) abandonRun() {
	start := func() {
		for _, tenant := range tenants {
			h.started[tenant] = h.now
			h.run(action{start: tenant})
		}
	}
	start()
	h.note("savepoint")
	h.saved = &savepoint{len(h.actions), len(h.calls)}
	if h.reruns && h.rng.IntN(3) == 0 {
		h.drain()
		h.run(action{sleep: 2 * tripRetain})
		start()
	}
	if h.releases {
		h.run(action{deploy: new(h.release.next(h.rng).withStep("car", 1))})
	}
	for range h.rng.IntN(12) {
		if len(h.replies) > 0 {
			h.run(action{message: pick(h, &h.replies)})
		} else if len(h.commands) > 0 {
			h.answer(pick(h, &h.commands))
		}
	}
	for len(h.commands) > 0 {
		_ = h.execute(pick(h, &h.commands))
	}
	h.replies = nil
	h.restore()
	h.request("cancel", tenants[0])
}

// cancelEarly sends a cancel request some time before its start.
func (h *history) cancelEarly(tenant string) {
	h.request("cancel", tenant)
	h.run(action{sleep: time.Duration(1+h.rng.IntN(3)) * tripRetain / 2})
	h.started[tenant] = h.now
	h.run(action{start: tenant})
	isCanceled := strings.HasPrefix(h.statuses[tenant].Reason, "canceled")
	isReported := slices.ContainsFunc(h.actions, func(a action) bool { return a.written && strings.Contains(string(a.message), `"cancel"`) })
	isUndoing := h.statuses[tenant].Phase == saga.Compensating // the reason may be that of a failed Undo
	h.check(isReported || isCanceled || isUndoing, "an early cancel request takes effect or is reported")
}

var namedStep = regexp.MustCompile(`step ([a-z]+)`)

// recover applies the remedy that a stuck saga's reason names.
func (h *history) recover(tenant string, s saga.Status[Order]) {
	byHand := func(state stepState) {
		if state == stepUndone && h.hasEarlierRun(tenant) {
			return
		}
		for _, match := range namedStep.FindAllStringSubmatch(s.Reason, -1) {
			h.world.set(bookedStep{tenant, match[1]}, state, h.now)
		}
	}
	says := func(text string) bool {
		found := strings.Contains(s.Reason, text)
		if found {
			h.seen[text]++
		}
		return found
	}
	request := "skip"
	switch {
	case says("restore it and retry"):
		h.run(action{deploy: new(h.release.withStep(namedStep.FindStringSubmatch(s.Reason)[1], 0))})
		request = "retry"
	case says("undo it by hand, then skip"), says("undo that by hand, then skip"), says(errEarlierRun.Error()):
		byHand(stepUndone)
	case says("undo what was done by hand, then retry"):
		byHand(stepUndone)
		request = "retry"
	case says("retry to run it"):
		request = "retry"
	case says("deploy a Send or Call with Apply and retry"):
		h.run(action{deploy: new(h.release.withApply())})
		request = "retry"
	case says("do that again by hand, then skip"), s.Phase == saga.Running && says("was refused"), strings.HasPrefix(s.Step, approval):
		byHand(stepDone)
	default:
		request = "retry"
	}
	h.courses[tenant].operated = h.courses[tenant].operated || request == "skip"
	h.request(request, tenant)
}

// findStuckAfterEnd adds the sagas that have become stuck after their final status, as streamrun saga list would show them.
func (h *history) findStuckAfterEnd() {
	for tenant, s := range h.statuses {
		if s.Phase == saga.Completed || s.Phase == saga.Compensated {
			h.statuses[tenant] = saga.Status[Order]{Phase: s.Phase}
		}
	}
	for _, row := range h.driver.Store[string, any]("trip.stuck-sagas") {
		var stuck struct {
			Phase         saga.Phase
			Tenant, Error string
		}
		text, err := json.Marshal(row)
		require.NoError(h.t, errors.Join(err, json.Unmarshal(text, &stuck)))
		if s := h.statuses[stuck.Tenant]; !s.Stuck {
			h.check(s.Phase == stuck.Phase && s.Step == "", "a stuck saga that is open has a status that says so")
			h.statuses[stuck.Tenant] = saga.Status[Order]{Phase: s.Phase, Reason: stuck.Error, Stuck: true}
		}
	}
}

// settle ends all faults, and lets an operator recover the stuck sagas.
func (h *history) settle() {
	h.faulty = false
	for n := 0; ; n++ {
		h.drain()
		h.findStuckAfterEnd()
		i := slices.IndexFunc(tenants, func(tenant string) bool {
			s := h.statuses[tenant]
			return s.Stuck || s.Phase == saga.Running || s.Phase == saga.Compensating
		})
		if i < 0 {
			return
		}
		h.check(n < 200, "the saga of %s ends once the faults stop", tenants[i])
		if s := h.statuses[tenants[i]]; s.Stuck {
			h.recover(tenants[i], s)
		} else {
			h.run(action{sleep: 3 * time.Second})
		}
	}
}

// missing returns the steps of a release that are not done.
func (h *history) missing(tenant string, r release) (steps []string) {
	for _, s := range r.steps {
		if !h.retired[s.id] && h.world.states[bookedStep{tenant, s.id}] != stepDone {
			steps = append(steps, s.id)
		}
	}
	return steps
}

// hasEarlierRun reports whether a run that the job has forgotten has completed the trip, and all its steps are still done.
func (h *history) hasEarlierRun(tenant string) bool {
	r, exists := h.forgotten[tenant]
	return exists && len(h.missing(tenant, r)) == 0
}

func (h *history) checkOutcome() {
	for _, tenant := range tenants {
		phase := h.statuses[tenant].Phase
		if h.seen[string(phase)]++; phase == saga.Completed {
			missing := h.missing(tenant, h.completed[tenant])
			h.check(len(missing) == 0, "the trip of %s is completed without %v", tenant, missing)
		} else if !h.hasEarlierRun(tenant) {
			h.check(len(h.world.effects(tenant)) == 0, "the trip of %s is %s, but keeps %v", tenant, phase, h.world.effects(tenant))
		}
	}
}

// Every saga ends with all steps done or all undone, if necessary after an operator has done what its reason says.
func TestGeneratedHistories(t *testing.T) {
	cases, seen := tier.Cases(tier.Size(24, 100)), map[string]int{}
	for seed := *historySeed; seed < *historySeed+cases && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			h := &history{
				t: t, rng: rand.New(rand.NewPCG(uint64(seed), 2)), seen: seen,
				releases: seed%4 != 0, restores: seed%3 != 0, reruns: seed%8 != 0, faulty: true,
				world:   participants{map[bookedStep]stepState{}, map[bookedStep]time.Time{}},
				retired: map[string]bool{}, started: map[string]time.Time{}, forgotten: map[string]release{},
				statuses: map[string]saga.Status[Order]{}, completed: map[string]release{}, courses: map[string]*course{},
			}
			h.run(action{deploy: new(firstRelease(h.rng))})
			events := 20 + h.rng.IntN(120)
			if seed%3 == 2 {
				h.abandonRun()
				events /= 4
			} else if seed%5 == 1 {
				h.cancelEarly(tenants[0])
			}
			for range events {
				h.randomEvent()
			}
			h.settle()
			h.checkOutcome()
		})
	}
	t.Log(seen)
	if cases >= 1000 {
		for _, situation := range []string{
			string(saga.Completed), string(saga.Compensated), "restore it and retry", "undo it by hand, then skip",
			"undo that by hand, then skip", "do that again by hand, then skip", errEarlierRun.Error(), "deploy a Send or Call with Apply and retry",
		} {
			require.Contains(t, seen, situation)
		}
	}
}
