package trips

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/saga"
)

func stepID(name string) string { return strings.ReplaceAll(name, "-renamed", "") }

func (w *world) wrong(tr *trip, format string, args ...any) {
	w.t.Fatalf("wrong: %s %s\n%+v\neffects: %v", tr.key, fmt.Sprintf(format, args...), *tr, w.effects()[tr.key])
}

// observe records a status.
func (w *world) observe(tr *trip, status saga.Status[string], version int64) {
	if version == 1 && tr.status.Phase != "" {
		tr.ranAgain = true
		w.seen["ran again"]++
	}
	if stepID(status.Step) == pay && stepID(tr.status.Step) != pay {
		tr.paidIn, tr.tooLate = w.release, nil
	}
	if stepID(status.Step) != stepID(tr.status.Step) && tr.paidIn.index(pay) >= 0 {
		tr.passOver(w.release, stepID(status.Step))
	}
	if status.Step == "" && status.Phase != tr.status.Phase {
		tr.endedIn = w.release
	}
	if tr.status, tr.stuck, tr.attention = status, "", false; status.Stuck {
		w.stick(tr, status.Reason)
	}
}

// passOver notes the steps that a paid trip must omit on its way to the step next, or to its end. A step before the pivot may be refused,
// and the payment could then not be undone.
func (tr *trip) passOver(r release, next string) {
	for _, s := range r.steps[:r.index(pay)] {
		if s.id == next {
			return
		}
		if tr.paidIn.index(s.id) < 0 {
			tr.tooLate = append(slices.Clip(tr.tooLate), s.id)
		}
	}
}

// stick records that a saga is stuck. Only a service or a restore may be the cause.
func (w *world) stick(tr *trip, reason string) {
	tr.stuck, tr.attention = reason, true
	if tr.scripted || !w.restored && !strings.Contains(reason, "unavailable") {
		w.wrong(tr, "is stuck: %s", reason)
	}
}

var namedStep = regexp.MustCompile(`step ([a-z]+)`)

// operate applies the remedy that the reason of each stuck saga names, and returns the requests. Work by hand waits until after the
// restore, which would take back the saga's record of it.
func (w *world) operate() (requests []*kgo.Record) {
	for _, tr := range w.trips {
		if !tr.attention || len(tr.inFlight) > 0 {
			continue
		}
		reason, action := tr.stuck, "skip"
		says := func(text string) bool {
			found := strings.Contains(reason, text)
			if found {
				w.seen["stuck: "+text]++
			}
			return found
		}
		switch {
		case says("unavailable"):
			action = "retry"
		case !w.restored:
			continue
		case says("restore it and retry"):
			if id := namedStep.FindStringSubmatch(reason)[1]; w.release.index(id) < 0 {
				w.deploy(w.release.with(id, 0))
			}
			action = "retry"
		case says("undo it by hand, then skip"), says("undo that by hand, then skip"):
			w.correct(tr, reason, 0)
		case says("otherwise undo the step by hand, then skip"): // Retain is shorter than the age of the savepoint
			subject, _, _ := strings.Cut(reason, ":")
			w.correct(tr, subject, 0)
		case says("undo what was done by hand, then retry"):
			w.correct(tr, reason, 0)
			action = "retry"
		case says("do that again by hand, then skip"), tr.status.Phase == saga.Running && stepID(tr.status.Step) != pay && says("was refused"):
			w.correct(tr, reason, 1)
		default:
			w.wrong(tr, "is stuck without a remedy: %s", reason)
		}
		tr.attention, requests = false, append(requests, w.request(tr, action))
	}
	return requests
}

// correct does or undoes by hand the steps that a reason names.
func (w *world) correct(tr *trip, reason string, want int) {
	tr.byHand = true
	for _, match := range namedStep.FindAllStringSubmatch(reason, -1) {
		_, err := w.pool.Exec(w.t.Context(), `INSERT INTO effects (trip, step, change, by_hand)
			SELECT $1, $2, $3 - coalesce(sum(change), 0), true FROM effects WHERE trip = $1 AND step = $2`, tr.key, match[1], want)
		require.NoError(w.t, err)
	}
}

// An effect is what has happened to one step of a trip.
type effect struct {
	changes []int // by the participant
	net     int   // including the operator's corrections
}

// effects reads the participants' table, by trip and step.
func (w *world) effects() map[string]map[string]effect {
	all := map[string]map[string]effect{}
	var key, step string
	var change int
	var byHand bool
	rows, _ := w.pool.Query(w.t.Context(), "SELECT trip, step, change, by_hand FROM effects ORDER BY seq")
	_, err := pgx.ForEachRow(rows, []any{&key, &step, &change, &byHand}, func() error {
		if all[key] == nil {
			all[key] = map[string]effect{}
		}
		e := all[key][step]
		if e.net += change; !byHand {
			e.changes = append(e.changes, change)
		}
		all[key][step] = e
		return nil
	})
	require.NoError(w.t, err)
	return all
}

// verifyEffects checks that no command took effect twice, and that each ended trip has all its steps done or all undone. It holds
// after every round, because the job has then read the reply to every command that has run.
func (w *world) verifyEffects() {
	all := w.effects()
	for _, tr := range w.trips {
		for _, id := range allSteps {
			e := all[tr.key][id]
			addedAfterPayment := tr.paidIn.index(pay) >= 0 && tr.paidIn.index(id) < 0
			switch required := tr.endedIn.index(id) >= 0 && !w.retired[id] && !slices.Contains(tr.tooLate, id); {
			case len(e.changes) > 2 || !slices.Equal(e.changes, []int{1, -1}[:len(e.changes)]) || e.net < 0 || e.net > 1:
				w.wrong(tr, "has the changes %v of step %s, and %d in all", e.changes, id, e.net)
			case addedAfterPayment && slices.Contains(bookings, id) && len(e.changes) > 0 && !w.restored: // an abandoned run may have booked it
				w.wrong(tr, "has run step %s, which was added after its payment", id)
			case !tr.hasEnded():
			case tr.status.Phase == saga.Completed && e.net == 0 && (required || len(e.changes) > 0 && !tr.ranAgain && !w.retired[id]):
				w.wrong(tr, "is completed, but step %s has the changes %v", id, e.changes)
			case tr.status.Phase == saga.Compensated && e.net == 1 && !slices.Contains(notices, id):
				w.wrong(tr, "is compensated, but keeps step %s", id)
			}
		}
	}
}

// verifyOutcomes checks the trips whose fate allows only one outcome.
func (w *world) verifyOutcomes() {
	for _, tr := range w.trips {
		w.seen[string(tr.status.Phase)]++
		mustFail := tr.scripted || tr.denied || tr.refused == pay || tr.refused == flight
		mayFail := mustFail || tr.canceled || tr.refused != "" || tr.failures == attempts && slices.Contains(bookings, tr.failing)
		if completed := tr.status.Phase == saga.Completed; completed && mustFail || !completed && !mayFail {
			w.wrong(tr, "is %s against its fate", tr.status.Phase)
		}
	}
	require.GreaterOrEqual(w.t, w.seen["ran again"], scriptedTrips)
}
