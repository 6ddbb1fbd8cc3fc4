package saga

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
)

type memoryRows map[string]string

func (r memoryRows) Put(key string, value []byte) { r[key] = string(value) }
func (r memoryRows) Delete(key string)            { delete(r, key) }

func (r memoryRows) Get(key string) ([]byte, bool) {
	value, exists := r[key]
	return []byte(value), exists
}

// A signalRun runs one saga with its stored inbox. An event is its own ID, and is refused if that ends with "-".
type signalRun struct {
	faultyFunctions
	plan *plan
	saga progress
	rows memoryRows

	consumed           map[string][]string // by step
	reported           []string
	doubted            []string // reported as possible forms of other signals
	accepted, refunded []string // steps
}

// newSignalRun starts a saga in which the steps whose names begin with "w" are Awaits.
func newSignalRun(p *plan) *signalRun {
	for i, s := range p.steps {
		p.steps[i].awaits = s.name[0] == 'w'
		p.steps[i].sources = []int{0}
	}
	r := &signalRun{plan: p, saga: progress{ID: "1"}, rows: memoryRows{}, consumed: map[string][]string{}}
	r.run((*transition).start)
	return r
}

func (r *signalRun) applySignal(step int, event []byte) error {
	if r.failApply {
		return errors.New("cannot apply")
	}
	name := r.plan.steps[step].name
	r.consumed[name] = append(r.consumed[name], string(event))
	if strings.HasSuffix(string(event), "-") {
		return stream.Permanent(errors.New("no"))
	}
	r.accepted = append(r.accepted, name)
	return nil
}

func (r *signalRun) run(f func(*transition)) {
	t := &transition{progress: r.saga, plan: r.plan, user: r, now: 1}
	t.inbox.load(r.rows, &t.progress)
	f(t)
	if !t.changed && !t.signaled && !t.expired {
		return
	}
	if t.send && t.step().awaits {
		r.refunded = with(r.refunded, t.Step)
	}
	t.saveInbox()
	t.mergeBranches()
	for _, m := range t.unmatched {
		if strings.Contains(m.Error, mayBeSameEvent) {
			r.doubted = with(r.doubted, string(m.Binary))
		} else {
			r.reported = append(r.reported, string(m.Binary))
		}
	}
	r.saga = t.progress
	r.run((*transition).launch)
}

func (r *signalRun) receive(m message) { r.run(func(t *transition) { t.receive(&m) }) }

func (r *signalRun) signal(step string, events ...string) {
	for _, e := range events {
		r.receive(message{Signal: step, EventID: e, Binary: []byte(e)})
	}
}

// signalWithoutID sends an event as a step receives it: from the source, mapped, repartitioned, or both.
func (r *signalRun) signalWithoutID(step, e string, form int) {
	n := int64(e[0])
	origin := stream.Origin{Topic: "events", Offset: n}
	if form >= 2 {
		origin = stream.Origin{Topic: strings.Repeat(step, 100) + "-repartition", Offset: 2 * n}
	}
	r.receive(message{Signal: step, EventID: signalID(nil, origin, time.UnixMilli(n), fmt.Append(nil, form%2)), Binary: []byte(e)})
}

func (r *signalRun) isWaiting() bool { return r.saga.Phase == Running && r.saga.Step[0] == 'w' }

// answer lets the current command succeed, or the current Await time out.
func (r *signalRun) answer() {
	m := message{ID: r.saga.commandID(), Attempt: r.saga.Attempt, Outcome: outcomeDone}
	if r.isWaiting() {
		m.Outcome = outcomeTimeout
	}
	r.receive(m)
}

// randomSignals returns a plan, its events, and the copies in the topic of each step. Some events are repeated.
func randomSignals(rng *rand.Rand) (p *plan, events []string, topics [][]string) {
	p = planOf([]string{"a w1 w2 b! w3", "w1 w2 w3 a", "a! w1 w2 b w3", "w1 a w2! w3"}[rng.IntN(4)])
	for i := 1; i < len(p.steps); i++ {
		p.steps[i].parallel = i != p.pivot && i-1 != p.pivot && rng.IntN(3) == 0
	}
	topics = make([][]string, len(p.steps))
	for n := range rng.IntN(10) {
		e := fmt.Sprint(n, []string{"-", "", "", ""}[rng.IntN(4)])
		for i, s := range p.steps {
			if s.name[0] != 'w' || rng.IntN(3) == 0 {
				continue
			}
			events, topics[i] = with(events, e), append(topics[i], e)
			if rng.IntN(4) == 0 {
				topics[i] = append(topics[i], topics[i][rng.IntN(len(topics[i]))])
			}
		}
	}
	return p, events, topics
}

func TestModelOfSignals(t *testing.T) {
	for seed := range uint64(3000) {
		rng := rand.New(rand.NewPCG(seed, 5))
		p, events, topics := randomSignals(rng)
		r, hasIDs := newSignalRun(p), seed < 2000
		for n := 0; !r.saga.ended() || len(slices.Concat(topics...)) > 0; n++ {
			require.Less(t, n, 5000, "seed %d: the saga ends", seed)
			r.failApply = rng.IntN(10) == 0
			switch roll, i := rng.IntN(40), rng.IntN(len(topics)); {
			case roll < 30 && len(topics[i]) > 0:
				if hasIDs {
					r.signal(p.steps[i].name, topics[i][0])
				} else {
					r.signalWithoutID(p.steps[i].name, topics[i][0], int(seed>>(2*i))%4)
				}
				topics[i] = topics[i][1:]
			case roll < 30:
			case roll == 30:
				r.receive(message{Action: actionCancel})
			case r.saga.Stuck && !r.saga.Acted:
				r.receive(message{Action: actionSkip})
			case r.saga.Stuck:
				r.receive(message{Action: actionRetry})
			case r.saga.Backoff:
				r.run((*transition).sendCommand)
			case roll == 31 || !r.isWaiting():
				r.answer()
			}
			if r.isWaiting() && !r.saga.Acted {
				var b inbox
				b.load(r.rows, &r.saga)
				require.Nil(t, b.nextSignal(r.saga.Step), "seed %d: no step waits while it has a signal", seed)
			}
		}
		handled := r.reported
		for _, consumed := range r.consumed {
			require.IsIncreasing(t, consumed, "seed %d: signals are consumed in order", seed)
			handled = append(handled, consumed...)
		}
		handled = append(handled, without(r.doubted, handled...)...)
		require.ElementsMatch(t, events, handled, "seed %d: each signal is consumed or reported, once", seed)
		if r.saga.Phase == Completed {
			r.accepted = nil
		}
		require.ElementsMatch(t, r.accepted, r.refunded, "seed %d: a compensation undoes what was received", seed)
		r.run((*transition).fire)
		require.Empty(t, r.rows, "seed %d", seed)
	}
}

func TestRedrivenSignalReachesOpenBranch(t *testing.T) {
	p := planOf("a w1 w2")
	p.steps[1].parallel = true
	r := newSignalRun(p)
	r.receive(message{Signal: "w2", Also: "removed,w1", EventID: "x", Binary: []byte("x"), Redriven: true})
	r.answer()
	require.Equal(t, "map[w1:[x]] []", fmt.Sprint(r.consumed, r.reported))
}

// This test pins a permanent format.
func TestInboxFormat(t *testing.T) {
	r := newSignalRun(planOf("w1 a w2"))
	r.signal("w1", "x")
	r.signal("w2", "y", "z")
	require.Equal(t, memoryRows{
		"1#2:2": "y", "1#2:3": "z",
		"1#2": `{"waiting":[{"number":2,"step":"w2","event_id":"y"},{"number":3,"step":"w2","event_id":"z"}],` +
			`"consumed":["x"],"received":["w1"],"added":3}`,
	}, r.rows)
}
