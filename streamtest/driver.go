package streamtest

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/globaltable"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// A Driver runs a topology step by step. It is used by the goroutine of its
// test.
type Driver struct {
	t      testing.TB
	opts   options
	top    *stream.Topology
	plan   *graph.Plan
	layout *layout
	broker *broker
	fs     *vfs.MemFS
	db     *state.DB
	rng    *rand.Rand
	log    *slog.Logger
	now    int64 // the engine's clock, ms since the epoch

	described *graph.Plan      // as it was built; plan has the topics that patterns match
	matched   map[int][]string // of those, by the pattern's node

	globals  []*globaltable.Table    // nil while the app is down
	writers  map[int]map[int32]*held // of databases, by node and partition; none while the app is down
	counted  map[place]int64         // of their topics: what was read once, so that its drops are counted
	workers  []*worker
	steps    int // so far
	pending  int // steps since the last commit
	received map[string]int64
	drops    map[Drop]int64
	stopped  error // why the app has stopped
	expected bool  // an error is

	bounded   bool     // the input has ended
	advancing *int64   // where Advance moves event time to, while it does
	deferred  []string // the topics that Advance has not reached yet

	retries int        // consecutive attempts that ended in a transient error
	serving sync.Mutex // serializes HTTP queries, each of which commits
}

// New builds top and starts it. It fails the test on every mistake in top, and
// on any error that would stop the app later on; see [Driver.Fails]. The app
// commits and ends with the test.
func New(t testing.TB, top *stream.Topology, opts ...Option) *Driver {
	t.Helper()
	d := &Driver{
		t: t, top: top, opts: defaults(), fs: vfs.NewCrashableMem(),
		received: map[string]int64{}, drops: map[Drop]int64{}, counted: map[place]int64{},
		log: logTo(t),
	}
	for _, o := range opts {
		o(&d.opts)
	}
	if err := d.opts.validate(); err != nil {
		t.Fatalf("streamtest: %v", err)
	}
	if d.opts.sight != nil {
		d.opts.sight.drivers = append(d.opts.sight.drivers, d)
	}
	d.now = d.opts.clock.UnixMilli()
	d.rng = rand.New(rand.NewPCG(d.opts.seed, 0))
	var err error
	if d.plan, err = hooks.PlanOf(top, ""); err != nil {
		t.Fatalf("streamtest: the topology does not build:\n%v", err)
	}
	if err := d.plan.Prepare(t.Context(), false); err != nil {
		t.Fatalf("streamtest: the app does not start: %v", err)
	}
	if d.described = d.plan; len(d.plan.Patterns()) > 0 {
		d.matched = map[int][]string{}
		d.plan = d.plan.Expand(nil)
	}
	d.layout = newLayout(d.plan, &d.opts)
	if err := errors.Join(d.layout.copartitioned(), d.layout.sourcesExist()); err != nil {
		t.Fatalf("streamtest: the app does not start: %v", err)
	}
	d.broker = newBroker(d.layout.topic)
	if err := d.openState(); err != nil {
		t.Fatalf("streamtest: %v", err)
	}
	t.Cleanup(d.close)
	if err := d.start(d.opts.workers); err != nil {
		d.fail(err)
	}
	d.settle(true)
	return d
}

// close ends the app with its test.
func (d *Driver) close() {
	if d.stopped == nil && !d.t.Failed() {
		d.commit()
	}
	d.stop(nil)
	if err := d.db.Close(); err != nil {
		d.t.Errorf("streamtest: %v", err)
	}
}

// stepped runs what follows from a step of the test's.
func (d *Driver) stepped() {
	d.t.Helper()
	if d.pending++; d.pending >= d.opts.commitEvery {
		d.commit()
	} else {
		d.settle(false)
	}
	d.crashIfDue()
}

// crashIfDue ends a step.
func (d *Driver) crashIfDue() {
	d.t.Helper()
	d.steps++
	if d.opts.crashEvery > 0 && d.steps%d.opts.crashEvery == 0 && d.stopped == nil {
		d.Crash()
	}
}

// commit commits all that was done, and what follows from it.
func (d *Driver) commit() {
	d.t.Helper()
	d.settle(true)
	d.pending = 0
}

// maxRounds is how often topics are read again because there was something new
// in them.
const maxRounds = 10_000

// settle lets the workers run until nothing is left to do.
func (d *Driver) settle(commit bool) {
	d.t.Helper()
	rounds := 0
	for busy := true; busy && d.stopped == nil; rounds++ {
		if rounds == maxRounds {
			d.t.Fatalf("streamtest: still not at rest after the topics were read %d times: does the topology write to a topic that it reads?",
				rounds)
		}
		var err error
		if busy, err = d.readGlobals(); err != nil {
			d.fail(err)
			return
		}
		for _, w := range d.workers {
			did, err := w.work()
			if err == nil && commit {
				var committed bool
				committed, err = w.commit()
				did = did || committed
			}
			if busy = busy || did; errors.Is(err, errCrash) {
				d.crash(d.opts.wipe)
				break // the workers are others now
			} else if err != nil {
				if err = d.retry(err); err != nil {
					d.fail(err)
					return
				}
				busy = true
				break
			}
		}
	}
	d.retries = 0
	if d.stopped == nil && d.plan.HasDatabases() {
		if err := d.hold(d.crashes() && d.rng.IntN(2) == 0); err != nil {
			d.fail(err)
		}
	}
}

// crashes reports whether the app will crash at the end of this step.
func (d *Driver) crashes() bool { return d.opts.crashEvery > 0 && (d.steps+1)%d.opts.crashEvery == 0 }

// stop ends the workers as a crash would.
func (d *Driver) stop(why error) {
	for _, w := range d.workers {
		w.close()
	}
	d.writers = nil
	d.stopped = why
}

// fail stops the app because of an error, and fails the test unless it expects
// one.
func (d *Driver) fail(err error) {
	d.t.Helper()
	d.stop(err)
	d.retries = 0
	if !d.expected {
		d.t.Fatalf("streamtest: the app has stopped: %v", err)
	}
}

// Fails calls f, in which the app must stop with an error, and returns it. What
// is sent to an app that has stopped waits until a Crash has started it again.
// Within f, a [stream.Temporary] error also stops the app instead of being retried.
func (d *Driver) Fails(f func()) error {
	d.t.Helper()
	d.expected = true
	f()
	d.expected = false
	if d.stopped == nil {
		d.t.Fatalf("streamtest: the app was expected to stop, and has not")
	}
	d.opts.sight.see()
	return d.stopped
}

// pause is what operators wait with before they try again.
func (d *Driver) pause(ms int64) error {
	d.now += ms
	return nil
}

// stepLimit is how many records a task processes in one go.
func (d *Driver) stepLimit() int {
	if d.retries > 0 {
		return 1
	}
	return 1 + d.rng.IntN(8)
}

// A Drop is an operator and a reason for which it dropped records.
type Drop struct {
	Operator string // its name; the topic's name for sources
	Reason   string // late, null_key, null_value, undecodable, failed, too_large, future, past, no_time, duplicate or older
}

// Drops returns how many records were dropped since the driver was made, as of
// the last commit. A late record counts once for each window that it missed.
func (d *Driver) Drops() map[Drop]int64 {
	d.commit()
	drops := make(map[Drop]int64, len(d.drops))
	for k, n := range d.drops {
		drops[k] = n
		d.opts.sight.see()
	}
	return drops
}

func (d *Driver) count(drops map[flow.DropKey]int64) {
	for k, n := range drops {
		d.drops[Drop{d.plan.Names[k.Node], k.Reason.String()}] += n
	}
}
