// Package fraud is an example job that detects stolen cards with a stateful processor. It raises an alert when a small
// test payment is soon followed by a large one, and puts cards with repeated test payments on a watch list.
package fraud

import (
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// A Payment is a credit card charge, the input record of the fraud detection job.
type Payment struct {
	ID    string
	Card  string
	Cents int64
}

// ByCard returns the ID of the charged card, for use as a partitioning key.
func (p Payment) ByCard() string { return p.Card }

// Identity returns the ID used to deduplicate payments.
func (p Payment) Identity() string { return p.ID }

// An Alert reports likely card fraud: a tiny charge, made to test a stolen card, soon followed by a large one. Test and
// Payment are the IDs of the tiny and the large charge, respectively.
type Alert struct{ Payment, Test string }

// Tried reports a card with repeated tiny charges, a sign that a thief is testing the card. Tests is the number of
// charges, and Since is the time of the first.
type Tried struct {
	Tests int
	Since time.Time
}

// Input and output topics. Alerts are keyed by card.
var (
	Payments = stream.NewTopic("payments", serde.String, serde.JSON[Payment]())
	Alerts   = stream.NewTopic("fraud-alerts", serde.String, serde.JSON[Alert]())
	Watched  = stream.NewTopic("watched-cards", serde.String, serde.JSON[Tried]())
)

// Detection thresholds.
const (
	Small  = 100    // cents; smaller payments count as tests
	Large  = 50_000 // cents; a payment of at least this amount after a test raises an alert
	Within = time.Minute
	Many   = 3 // number of tests that puts a card on the watch list
)

var watched = stream.NewTag[Tried]("watched")

// Topology builds the fraud detection pipeline, which reads [Payments] and writes suspicious activity to [Alerts] and
// [Watched].
func Topology() *stream.Topology {
	top := stream.New("fraud")

	alerts := top.Stream(Payments, stream.Watermarks(watermark.Bounded(10*time.Second))).
		SelectKey(Payment.ByCard).
		Repartition("by-card").
		Deduplicate("seen", Payment.Identity, 24*time.Hour).
		Process("detector", newDetector)

	alerts.To(Alerts)
	alerts.Side(watched).To(Watched)

	return top
}

// A detector tracks each card's recent test payments.
type detector struct {
	tests *state.List[Payment]
	since *state.Value[time.Time]
	timer *stream.Timer // fires one minute after the first test
}

func newDetector(op *stream.Operator) *detector {
	d := &detector{
		tests: op.List[Payment]("tests", state.TTL(time.Hour)),
		since: op.Value[time.Time]("since", state.TTL(time.Hour)),
	}
	d.timer = op.Timer("quiet", d.onTimer)
	return d
}

// Process records a test payment, or emits an alert for a large payment that follows one.
func (d *detector) Process(ctx *stream.Context[Alert], r stream.Record[string, Payment]) error {
	switch p := r.Value; {
	case p.Cents < Small:
		if _, ok := d.since.Get(); !ok {
			d.since.Set(r.Time)
			d.timer.Set(r.Time.Add(Within))
		}
		d.tests.Append(p)
	case p.Cents >= Large:
		since, ok := d.since.Get()
		if ok && !r.Time.Before(since) && r.Time.Before(since.Add(Within)) { // the timer may not have fired yet
			for test := range d.tests.All() {
				ctx.Emit(Alert{Payment: p.ID, Test: test.ID})
				break
			}
		}
	}
	return nil
}

// onTimer runs one minute after a card's first test. It reports repeated tests and clears the card's state.
func (d *detector) onTimer(ctx *stream.Context[Alert], _ string, _ time.Time) error {
	n := 0
	for range d.tests.All() {
		n++
	}
	if since, _ := d.since.Get(); n >= Many {
		ctx.EmitTo(watched, Tried{Tests: n, Since: since})
	}
	d.tests.Clear()
	d.since.Clear()
	return nil
}
