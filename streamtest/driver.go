package streamtest

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/globaltable"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/stream"
)

// A Driver runs a topology in memory, one test step at a time. Use it only from the test's goroutine.
type Driver struct {
	t      testing.TB
	opts   options
	top    *stream.Topology
	plan   *graph.Plan
	layout *layout
	broker *broker
	fs     *vfs.MemFS
	db     *store.DB
	rng    *rand.Rand
	log    *slog.Logger
	now    int64 // simulated wall clock, in ms since the epoch

	basePlan *graph.Plan          // the plan before topic patterns are expanded
	restored *inventory.Inventory // as the last Restore has left it, or nil
	matched  map[int][]string     // matched topics, by pattern node

	globals     []*globaltable.Table              // nil while the app is down
	writers     map[int]map[int32]*databaseWriter // database writers by node and partition; nil while the app is down
	delivered   map[topicPartition]int64          // next log offsets of at-least-once sinks; like Kafka, it survives a crash
	counted     map[topicPartition]int64          // global table offsets below which drops have been counted
	workers     []*worker
	steps       int           // steps begun
	crashDue    bool          // a step is running, and a crash follows it
	pending     int           // steps since the last commit
	sent        []*kgo.Record // see Replay
	received    map[string]int64
	drops       map[Drop]int64
	outOfOrder  int64
	stopped     error // why the app has stopped
	inBacklog   bool  // set during Backlog
	expectError bool  // set during Fails

	bounded   bool     // the input has ended
	advancing *int64   // target event time during Advance
	deferred  []string // the topics that Advance has not reached yet

	retries int        // consecutive attempts that ended in a transient error
	callRng *rand.Rand // for MapDurable; separate from rng, so that calls do not change the other choices of a seed
	idleRng *rand.Rand // likewise, for the order in which partitions go idle
	serving sync.Mutex // serializes HTTP queries, each of which commits
}

// New builds and starts the topology. It fails the test if the topology is invalid or if an error later stops the app;
// use [Driver.Fails] to expect an error. The app commits and shuts down when the test ends.
func New(t testing.TB, top *stream.Topology, opts ...Option) *Driver {
	t.Helper()
	d := &Driver{
		t: t, top: top, opts: defaults(), fs: vfs.NewCrashableMem(),
		received: map[string]int64{}, drops: map[Drop]int64{}, counted: map[topicPartition]int64{},
		log: logTo(t),
	}
	for _, o := range opts {
		o(&d.opts)
	}
	if err := d.opts.validate(); err != nil {
		t.Fatalf("streamtest: %v", err)
	}
	if d.opts.format == 1 {
		d.log.Warn("option RepartitionFormat(1) has no effect, because Weir always writes format 2; remove it")
	}
	if d.opts.observer != nil {
		d.opts.observer.drivers = append(d.opts.observer.drivers, d)
	}
	d.now = d.opts.clock.UnixMilli()
	d.rng = rand.New(rand.NewPCG(d.opts.seed, 0))
	d.idleRng = rand.New(rand.NewPCG(d.opts.seed, 2))
	d.callRng = rand.New(rand.NewPCG(d.opts.seed, 1))
	var err error
	if d.plan, err = hooks.PlanOf(top, ""); err != nil {
		t.Fatalf("streamtest: invalid topology:\n%v", err)
	}
	d.plan.SQL.SetLog(d.log)
	if err := d.plan.Prepare(t.Context(), false); err != nil {
		t.Fatalf("streamtest: cannot start the app: %v", err)
	}
	if d.basePlan = d.plan; len(d.plan.Patterns()) > 0 {
		d.matched = map[int][]string{}
		d.plan = d.plan.Expand(nil)
	}
	d.layout = newLayout(d.plan, &d.opts)
	if err := errors.Join(d.layout.copartitioned(), d.layout.sourcesExist()); err != nil {
		t.Fatalf("streamtest: cannot start the app: %v", err)
	}
	if len(d.plan.SQL) > 0 {
		inventory.New(d.plan, d.layout.taskCounts(), nil).EnableReductions(d.plan)
	}
	d.broker = newBroker(d.layout.topic, func() int64 { return d.now })
	if err := d.openState(); err != nil {
		t.Fatalf("streamtest: %v", err)
	}
	t.Cleanup(d.close)
	if err := d.start(d.opts.workers); err != nil {
		d.fail(err)
	}
	d.runUntilIdle(true)
	return d
}

// close shuts the app down at the end of the test.
func (d *Driver) close() {
	if d.stopped == nil && !d.t.Failed() {
		d.commit()
	}
	d.stop(nil)
	if err := d.db.Close(); err != nil {
		d.t.Errorf("streamtest: %v", err)
	}
}

// finishStep processes the input of a step, then commits and crashes as configured.
func (d *Driver) finishStep() {
	d.t.Helper()
	d.beginStep()
	if d.pending++; d.pending >= d.opts.commitEvery {
		d.commit()
	} else {
		d.runUntilIdle(false)
	}
	d.crashIfDue()
}

// beginStep counts a step, and determines whether CrashEvery requires a crash at its end.
func (d *Driver) beginStep() {
	d.steps++
	d.crashDue = d.opts.crashEvery > 0 && d.steps%d.opts.crashEvery == 0
}

// crashIfDue ends a step.
func (d *Driver) crashIfDue() {
	d.t.Helper()
	due := d.crashDue
	d.crashDue = false
	if due && d.stopped == nil {
		d.Crash()
	}
}

// commit processes and commits until no work remains.
func (d *Driver) commit() {
	d.t.Helper()
	d.runUntilIdle(true)
	d.pending = 0
}

// maxRounds limits the polling rounds of runUntilIdle, to detect endless loops.
const maxRounds = 10_000

// runUntilIdle runs the workers until no work remains.
func (d *Driver) runUntilIdle(commit bool) {
	d.t.Helper()
	rounds := 0
	for busy := true; busy && d.stopped == nil; rounds++ {
		if rounds == maxRounds {
			d.t.Fatalf("streamtest: still processing after %d polling rounds: does the topology write to a topic that it reads?",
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
				break // d.workers was replaced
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
		if err := d.syncDatabases(d.crashDue && d.rng.IntN(2) == 0); err != nil {
			d.fail(err)
		}
	}
}

// stop closes the workers without committing.
func (d *Driver) stop(cause error) {
	for _, w := range d.workers {
		w.close()
	}
	d.writers = nil
	d.stopped = cause
}

// fail stops the app because of an error, and fails the test unless it expects
// one.
func (d *Driver) fail(err error) {
	d.t.Helper()
	d.stop(err)
	d.retries = 0
	if !d.expectError {
		d.t.Fatalf("streamtest: the app has stopped: %v", err)
	}
}

// Fails calls f, expects the app to stop with an error during the call, and returns that error. Records sent to a
// stopped app are processed after Crash restarts it. Within f, a [stream.Temporary] error also stops the app instead of
// being retried.
func (d *Driver) Fails(f func()) error {
	d.t.Helper()
	d.expectError = true
	f()
	d.expectError = false
	if d.stopped == nil {
		d.t.Fatalf("streamtest: expected the app to stop with an error, but it is still running")
	}
	d.opts.observer.markSeen()
	return d.stopped
}

// backOff simulates a retry delay by advancing the clock.
func (d *Driver) backOff(ms int64) error {
	d.now += ms
	return nil
}

// stepLimit returns the maximum number of records for the next Task.Step.
func (d *Driver) stepLimit() int {
	if d.retries > 0 {
		return 1
	}
	return 1 + d.rng.IntN(8)
}

// A Drop identifies a counter of dropped records by operator and reason; see [Driver.Drops].
type Drop struct {
	Operator string // operator name, or the topic name for a source
	Reason   string // as in the metric weir_records_dropped_total, such as late, null_key, undecodable, failed or duplicate
}

// Drops commits and returns the number of records dropped since New, by operator and reason. A late record counts once
// for each window that it missed.
func (d *Driver) Drops() map[Drop]int64 {
	d.commit()
	drops := make(map[Drop]int64, len(d.drops))
	for k, n := range d.drops {
		drops[k] = n
		d.opts.observer.markSeen()
	}
	return drops
}

func (d *Driver) count(drops map[flow.DropKey]int64) {
	for k, n := range drops {
		d.drops[Drop{d.plan.Names[k.Node], k.Reason.String()}] += n
	}
}
