//weir:integration
package trips

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/event/saga"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

var (
	embedded = flag.Bool("embedded", false, "use the embedded broker instead of Kafka")
	seedFlag = flag.Uint64("seed", 0, "the seed of the releases and trips (default: 1, or a random one in a thorough run)")
)

// TestEveryTripEndsDoneOrUndone runs generated trips through generated releases and a rollback. With WEIR_TESTS=thorough it books 1,000
// trips. "go run ./internal/test/cmd/mistakes -sagas" shows which bugs it finds.
//
// No reply is lost, and no completed trip is started again; saga's TestGeneratedHistories has those cases. Retain is short only once
// every command from before the restore has been answered.
func TestEveryTripEndsDoneOrUndone(t *testing.T) {
	seed, total, releases := cmp.Or(*seedFlag, 1), 120, 1
	if tier.Thorough() {
		seed, total, releases = cmp.Or(*seedFlag, rand.Uint64()), 1000, 6
	}
	t.Log("-seed", seed)
	w, changes := newWorld(t, seed), rand.New(rand.NewPCG(seed, 4)) // timing affects the draws of a world, but not the releases
	const phases, scripted = 4, 3 * scriptedTrips
	traffic := func() {
		for range releases {
			w.book((total - scripted) / (phases * releases))
			w.rounds(3)
			next := w.release
			for range 1 + changes.IntN(3) {
				next = next.next(changes)
			}
			w.deploy(next)
			w.rounds(2)
		}
	}

	// The card is declined after a release has moved the finished step mail behind the pivot.
	w.deploy(firstRelease())
	declined := w.bookUntilApproval(fate{refused: pay})
	w.deploy(w.release.with(mail, w.release.index(pay)))
	grantApproval(declined)
	w.until("the compensation", declined, (*trip).hasEnded)
	traffic()

	// A trip is canceled and undone after the savepoint. Its approval arrives too late.
	refunded := w.bookUntilApproval(fate{})
	saved := w.takeSavepoint()
	w.cancelAndUndo(refunded)
	traffic()
	w.rollBack(saved, []release{saved.release, w.release}[changes.IntN(2)])
	w.round(true)
	traffic()

	// The start of a trip that was canceled and undone arrives again after Retain.
	w.deploy(release{w.release.steps, shortRetain})
	repeated := w.bookUntilApproval(fate{repeated: true})
	w.cancelAndUndo(repeated)
	traffic()

	w.book(total - len(w.trips))
	w.until("all trips to end", w.trips, (*trip).isSettled)
	w.verifyOutcomes()
	t.Logf("%d trips: %v", len(w.trips), w.seen)
}

// A fate is what the outside world does to a trip. Commands are named by step, as in "hotel" or "hotel:undo".
type fate struct {
	refused  string // a command that its service always refuses
	failing  string // a command whose first attempts fail
	failures int
	denied   bool // the approval
	fickle   bool // the customer may cancel at any time
	repeated bool // if the trip is compensated while Retain is short, its start arrives again
}

// A view is what the job has shown of a trip.
type view struct {
	status    saga.Status[string]
	endedIn   release
	paidIn    release  // in which the pivot was sent
	tooLate   []string // the steps that paidIn lacks, and that preceded the pivot when the trip came to them
	stuck     string   // the reason, if it is
	attention bool     // the trip is stuck, and the operator has not reacted
}

type trip struct {
	key string
	fate
	view

	scripted bool // it must be compensated, and never be stuck
	withheld bool // the approval is not sent yet

	started, signaled, canceled, ranAgain, byHand bool
	inFlight                                      []saga.Command
}

func (tr *trip) hasEnded() bool {
	return tr.stuck == "" && (tr.status.Phase == saga.Completed || tr.status.Phase == saga.Compensated)
}

func (tr *trip) awaitsRepeat() bool {
	return tr.repeated && !tr.ranAgain && !tr.byHand && tr.hasEnded() && tr.status.Phase == saga.Compensated &&
		tr.endedIn.retain == shortRetain
}

func (tr *trip) isSettled() bool { return tr.hasEnded() && len(tr.inFlight) == 0 && !tr.awaitsRepeat() }

func (w *world) add(f fate) *trip {
	tr := &trip{key: fmt.Sprint("trip-", len(w.trips)), fate: f}
	w.trips, w.byKey[tr.key] = append(w.trips, tr), tr
	return tr
}

func (w *world) book(n int) {
	for range n {
		f := fate{denied: w.rng.IntN(15) == 0, fickle: w.rng.IntN(3) == 0, repeated: w.rng.IntN(3) > 0}
		booking := bookings[w.rng.IntN(len(bookings))]
		if w.rng.IntN(5) == 0 {
			f.refused = []string{booking, pay}[w.rng.IntN(2)]
		}
		if w.rng.IntN(4) == 0 {
			f.failing, f.failures = []string{booking, booking + ":undo", pay, ticket}[w.rng.IntN(4)], 1+w.rng.IntN(attempts)
		}
		w.add(f)
	}
}

const scriptedTrips = 2 // of each kind

// bookUntilApproval returns trips that have done all steps before the approval, and wait for it.
func (w *world) bookUntilApproval(f fate) (trips []*trip) {
	for range scriptedTrips {
		tr := w.add(f)
		tr.scripted, tr.withheld = true, true
		trips = append(trips, tr)
	}
	w.until("the approval step", trips, func(tr *trip) bool { return tr.awaitsApproval() && len(tr.inFlight) == 0 })
	return trips
}

func (tr *trip) awaitsApproval() bool {
	return tr.status.Phase == saga.Running && stepID(tr.status.Step) == approval
}

func (w *world) cancelAndUndo(trips []*trip) {
	var requests []*kgo.Record
	for _, tr := range trips {
		tr.canceled, requests = true, append(requests, w.request(tr, "cancel"))
	}
	w.exchange(requests...)
	w.until("the compensation", trips, (*trip).hasEnded)
	grantApproval(trips)
}

func grantApproval(trips []*trip) {
	for _, tr := range trips {
		tr.withheld = false
	}
}

func (w *world) request(tr *trip, action string) *kgo.Record {
	return &kgo.Record{Topic: w.names.replies, Key: []byte(tr.key), Value: fmt.Appendf(nil, `{"action":%q}`, action)}
}

func (w *world) rounds(n int) {
	for range n {
		w.round(false)
	}
}

// until runs rounds until a condition holds for all the trips.
func (w *world) until(what string, trips []*trip, done func(*trip) bool) {
	require.NoError(w.t, wait.For(w.t.Context(), deadline, func() error {
		w.round(len(trips) == len(w.trips))
		if i := slices.IndexFunc(trips, func(tr *trip) bool { return !done(tr) }); i >= 0 {
			return fmt.Errorf("still waiting for %s: %+v", what, *trips[i])
		}
		return nil
	}))
}

// round lets the customers, the participants and the operator act once, and then checks the trips that have ended. Unless prompt
// is set, some commands stay in flight and some are delivered twice.
func (w *world) round(prompt bool) {
	records := w.operate()
	replies := make([][]*kgo.Record, len(w.trips))
	var services errgroup.Group
	services.SetLimit(4)
	for i, tr := range w.trips {
		records = append(records, w.customerRecords(tr, prompt || tr.scripted)...)
		delivered := w.deliver(tr, prompt || tr.scripted)
		services.Go(func() error {
			for _, c := range delivered {
				reply := c.Reply(nil, w.execute(w.t.Context(), c, tr.fate))
				replies[i] = append(replies[i], &kgo.Record{Topic: c.ReplyTo, Key: []byte(c.Key), Value: reply})
			}
			return nil
		})
	}
	require.NoError(w.t, services.Wait())
	w.exchange(append(records, slices.Concat(replies...)...)...)
	w.verifyEffects()
}

// deliver returns the commands that reach their participants now, in any order.
func (w *world) deliver(tr *trip, prompt bool) (delivered []saga.Command) {
	w.rng.Shuffle(len(tr.inFlight), func(i, j int) { tr.inFlight[i], tr.inFlight[j] = tr.inFlight[j], tr.inFlight[i] })
	tr.inFlight = slices.DeleteFunc(tr.inFlight, func(c saga.Command) bool {
		roll := w.rng.IntN(10)
		if prompt || roll >= 3 {
			delivered = append(delivered, c)
		}
		return prompt || roll >= 4
	})
	return delivered
}

// customerRecords returns a trip's start, approval and cancel request, which arrive in any order.
func (w *world) customerRecords(tr *trip, prompt bool) (records []*kgo.Record) {
	key := []byte(tr.key)
	if !tr.started && (prompt || w.rng.IntN(3) > 0) || tr.awaitsRepeat() {
		tr.started = true
		records = append(records, &kgo.Record{Topic: w.names.starts, Key: key, Value: key, Headers: event.Meta{ID: tr.key}.Headers()})
	}
	// Only a short Retain justifies a second approval: the first one has expired, or belongs to the first run.
	due := !tr.signaled || tr.awaitsApproval() && w.release.retain == shortRetain
	if due && !tr.withheld && (prompt || w.rng.IntN(4) == 0) {
		tr.signaled = true
		records = append(records, &kgo.Record{Topic: w.names.approvals, Key: key, Value: fmt.Append(nil, !tr.denied)})
	}
	if tr.fickle && !tr.canceled && !prompt && w.rng.IntN(6) == 0 {
		tr.canceled = true
		records = append(records, w.request(tr, "cancel"))
	}
	return records
}
