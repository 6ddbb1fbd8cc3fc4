package task

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/repartition"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/watermark"
)

// An ID identifies a task by sub-topology and partition number.
type ID struct{ Sub, Partition int32 }

// String formats the ID as Kafka Streams does, for example 0_3.
func (id ID) String() string { return fmt.Sprintf("%d_%d", id.Sub, id.Partition) }

// A Config holds the dependencies and starting position of a task.
type Config struct {
	ID    ID
	Plan  *graph.Plan
	Out   Output
	Now   func() int64 // ms since the epoch
	Sleep func(ms int64) error
	// Upstream returns the number of tasks that write a repartition topic.
	Upstream func(topic string) int32
	// Lease opens the restored partition of a state store.
	Lease func(n *graph.Node) (*state.Partition, error)
	// Partitions returns the partition count of a topic.
	Partitions func(topic string) int32
	// Committed holds the committed offset of each input, in the order of Inputs.
	Committed []checkpoint.Offset
	// Ends are the end offsets of the inputs when the task opened, in the same order. Restored wall-clock timers wait
	// until the task has reached them; they do not wait if Ends is nil.
	Ends []int64
	// RunStart returns repartition.WritersConfig.RunStart for a repartition topic. It is optional.
	RunStart func(topic string, partition int32) int64
	// Starts holds the event time from which a store has all its input, by name. It omits the stores that lack none.
	Starts map[string]int64
	// Pause makes Step return after the current record. Any goroutine may set it.
	Pause *atomic.Bool
	// CloseStep overrides the CloseStep constant if it is not 0.
	CloseStep int
	// Life is canceled when the task must stop. It is optional.
	Life context.Context
	Log  *slog.Logger // slog.Default unless set
	// Trace creates spans for records; nil disables tracing.
	Trace *flow.Tracer
	// Async creates an executor for asynchronous calls. The default is flow.Inline.
	Async func() flow.Executor
	// Launch and Random override the fields of flow.Env if they are not nil.
	Launch func(call func())
	Random func() uint64
	// Calls lets MapDurable calls outlive the task. It is optional.
	Calls *flow.CallScope
	// AtLeastOnce is set if Out does not use transactions. A commit must then call SendChangelogs.
	AtLeastOnce bool
	// ExactBackoff disables jitter, so that tests can predict the simulated clock.
	ExactBackoff bool
	// History is that of the application's inventory.
	History flow.History
	// Globals holds the instance's global tables, by node.
	Globals map[int]flow.Global
	// Pacer is set if Plan is that of a side run.
	Pacer Pacer
	Order OrderConfig
}

// An Output is a flow.Output that also reports the offsets of produced records.
type Output interface {
	flow.Output
	// End returns the offset after the last record that was written to a
	// partition and acknowledged, or -1.
	End(t *flow.Topic, partition int32) int64
}

// A Marker is an Output that can identify the last record it produced to a partition. Stores save this mark to detect
// changelog truncation.
type Marker interface {
	// Mark returns the mark of the last record that was written to a partition
	// and acknowledged.
	Mark(t *flow.Topic, partition int32) state.Mark
}

// A Task is one sub-topology on one partition number. It is used by one
// goroutine at a time.
type Task struct {
	ID  ID
	cfg Config
	sub *graph.Sub

	// Inputs and operators, fixed after New.
	flow *flow.Env
	inputSet
	ops       []*op
	buffering []*op // the subset of ops that buffer records

	changelogLevels [][]*changelog // by the number of stores upstream; nil with transactions
	chainedUpdates  []*op          // flushed after every record; nil with transactions

	durables []flow.Durable
	limits   []*watermarkLimit
	limitOf  map[int]*watermarkLimit // by node
	warnAt   int64                   // see warnOfPausedInput

	order   inputOrder
	stamper stamper
	lag     lagDetector

	// Event-time progress, saved with each commit.
	stage           // the last stage, usually the only one
	early  []*stage // all stages but the last
	stages []*stage // all stages

	tracked []*op // operators whose frontiers are committed
	steps   deadlineSteps

	ctx           flow.Context
	interval      int64           // number of the next commit
	firing        bool            // fire was interrupted and must finish before the next record
	clock         int64           // wall-clock time at the last Tick
	wallDeadline  int64           // wall-clock time at which the next timer is due
	endUndecided  bool            // see mayHaveEnded
	suspended     bool            // see Suspend
	mustCommit    bool            // there is progress besides offsets, such as a fired window or timer
	committed     progressSummary // progress at the last commit
	watermarkSent bool            // a watermark record was written in this interval
	leases        []*state.Partition
	idleSince     int64 // wall-clock time at which all inputs became idle; None if any is active
	idleAt        int64 // the watermark at idleSince

	followsClock bool          // see graph.Plan.FollowsClock
	clockDriven  map[int][]*op // by repartition sink: the operators that the wall clock can make send records there

	uninitialized []*op // the stores that await their initial records
	untimed       bool  // see graph.Plan.IsUntimed

	catchUp catchUp
	wall    wallShare
	retry   *retryState // nil unless a transient serde error is being retried

	// See Activity.
	meter     *meter
	late      []LateRecord
	lateTotal map[int32]int64
}

// An op is a stateful or buffering operator together with its scheduling data.
type op struct {
	flow.Stateful
	node       *graph.Node
	stage      *stage
	delay      int64
	limit      *watermarkLimit // nil unless it waits for MapDurable or Updates
	flushFirst []*op           // operators to flush before this one fires
	log        *changelog      // nil if it has no store

	resumed        frontier // the store's frontier when the task opened
	hasResultsLeft bool     // set by nextStepAtEnd

	holder     flow.Holder // non-nil if the operator buffers records
	downstream []*op       // for a holder: the downstream operators, up to the next holder
}

// New opens the task's stores and builds its operators. The caller must close the task even if New fails.
func New(cfg Config) (*Task, error) {
	if cfg.Pause == nil {
		cfg.Pause = &atomic.Bool{}
	}
	t := &Task{ID: cfg.ID, cfg: cfg, sub: cfg.Plan.Subs[cfg.ID.Sub], idleSince: watermark.None}
	t.inputs = Inputs(cfg.Plan, cfg.ID, cfg.Partitions)
	t.flow = flow.NewEnv(cfg.ID.Sub, cfg.ID.Partition, cfg.Out, cfg.Plan.Names, t.openStore)
	t.flow.Trace, t.flow.Calls = cfg.Trace, cfg.Calls
	t.flow.App, t.flow.Now, t.flow.Sleep, t.flow.Delays = cfg.Plan.App, cfg.Now, cfg.Sleep, t.sub.Delays
	t.flow.Synchronous, t.flow.Router, t.flow.History = t.sub.Synchronous, cfg.Plan, cfg.History
	t.flow.IdempotencyScheme = func(node int) *flow.IdempotencyScheme { return cfg.Plan.IdempotencyScheme(cfg.Plan.Nodes[node]) }
	if cfg.Life != nil {
		t.flow.Life = cfg.Life
	}
	if cfg.Async != nil {
		t.flow.Async = cfg.Async
	}
	if cfg.Log != nil {
		t.flow.Log = cfg.Log
	}
	if cfg.Launch != nil {
		t.flow.Launch = cfg.Launch
	}
	if cfg.Random != nil {
		t.flow.Random = cfg.Random
	}
	t.flow.Globals, t.flow.AtLeastOnce, t.flow.ExactBackoff = cfg.Globals, cfg.AtLeastOnce, cfg.ExactBackoff
	t.flow.ForcedCombining, t.flow.Partials.Dropped = cfg.Plan.ForcedCombining, cfg.Plan.Dropped
	t.flow.Partials.Allowed = func() bool { return t.order.negotiated >= repartition.OrderedFormat }
	t.ctx.Env, t.flow.InitialPush = t.flow, map[int]any{}
	t.untimed = cfg.Plan.IsUntimed(t.sub)
	if cfg.Plan.Slice != nil {
		t.joinSideRun(cfg.Plan.Slice)
	}
	if err := t.resume(); err != nil {
		return t, err
	}
	if err := t.openSources(); err != nil {
		return t, err
	}
	t.linkOps()
	t.flow.OnLowerDeadline(t.lowerDeadline)
	t.clock = cfg.Now()
	if err := t.openOrder(); err != nil {
		return t, err
	}
	t.flow.OnLowerWallDeadline(t.lowerWallDeadline)
	t.findDeadline()
	t.committed = t.summarize()
	t.beginCatchUp()
	for _, in := range t.sources {
		in.warnOfFutureWatermark(t.flow, t.clock)
	}
	t.trackFrontiers()
	t.endUndecided = t.mayHaveEnded()
	t.updateFired()
	return t, t.findInitialRecords()
}

// resume restores offsets and watermarks from the last commit.
func (t *Task) resume() error {
	for i, in := range t.inputs {
		o := t.cfg.Committed[i]
		in.next, in.fetched, in.end, in.epoch = o.Offset, o.Offset, o.Offset, o.Epoch
		t.firing = t.firing || len(o.Meta.Stores) > 0 // finish the interrupted firing before any record
	}
	t.openStages()
	t.ctx.Fired = t.fired
	for i, in := range t.inputs {
		t.openInput(in, t.stages[in.stage].merge.Watermark())
		t.setWatermark(i, in.Watermark())
	}
	return nil
}

// openInput gives an input its kind. committed is the watermark at which its operators resume.
func (t *Task) openInput(in *Input, committed int64) {
	if in.Internal {
		kind := newRepartitionInput(in, &t.order, &t.cfg, committed)
		in.kind, t.repartitions = kind, append(t.repartitions, kind)
	} else {
		kind := newSourceInput(in, &t.order, &t.cfg)
		in.kind, t.sources = kind, append(t.sources, kind)
	}
}

func (t *Task) openSources() error {
	i := 0
	for _, n := range t.sub.Sources {
		if t.ID.Partition >= t.cfg.Partitions(t.cfg.Plan.TopicOf(n)) {
			continue
		}
		source, err := n.Reader.Open(t.flow)
		if err != nil {
			return fmt.Errorf("task %v: %w", t.ID, err)
		}
		t.inputs[i].source = source
		i++
	}
	return nil
}

// openStore implements flow.OpenStore.
func (t *Task) openStore(node int, _ state.Descriptor) (*state.Partition, state.Changelog, state.Progress, error) {
	n := t.cfg.Plan.Nodes[node]
	part, err := t.cfg.Lease(n)
	if err != nil {
		return nil, nil, state.Progress{}, err
	}
	t.leases = append(t.leases, part)
	part.Passed(flow.Behind(t.stageOf(node).merge.Watermark(), t.sub.Delays[n.ID]), t.positions())
	topic, err := t.cfg.Out.Topic(t.cfg.Plan.ChangelogTopic(n))
	if err != nil {
		return nil, nil, state.Progress{}, err
	}
	log := &changelog{part: part, topic: topic, partition: t.ID.Partition, out: t.cfg.Out, clock: t.flow.Now}
	if t.cfg.AtLeastOnce {
		log.buffer = &changelogBuffer{}
	}
	resumed := resumeFrontier(t.cfg.Committed, n, flow.Behind(t.stageOf(node).fired, t.sub.Delays[node]))
	t.skipPartialWindows(n, &resumed)
	t.ops = append(t.ops, &op{node: n, delay: t.sub.Delays[node], log: log, resumed: resumed})
	return part, log, resumed.Progress, nil
}

// linkOps orders the operators upstream first and resolves their flush dependencies.
func (t *Task) linkOps() {
	byNode := map[int]*op{}
	for _, o := range t.ops {
		byNode[o.node.ID] = o
	}
	t.ops = t.ops[:0]
	for _, s := range t.flow.Stateful() {
		o := byNode[s.Node()]
		if o == nil { // it has no store
			o = &op{node: t.cfg.Plan.Nodes[s.Node()], delay: t.sub.Delays[s.Node()], resumed: frontier{target: watermark.None}}
			byNode[s.Node()] = o
		}
		o.Stateful, o.stage = s, t.stageOf(s.Node())
		t.ops = append(t.ops, o)
	}
	t.ops = inFiringOrder(t.sub, t.ops, byNode)
	for _, o := range t.ops {
		for _, up := range t.sub.FlushFirst[o.node.ID] {
			o.flushFirst = append(o.flushFirst, byNode[up])
		}
	}
	t.linkHolders(byNode)
	t.linkLimits()
	t.linkSteps()
	t.linkClockDriven(byNode)
	t.linkExpiringTables()
	if t.cfg.AtLeastOnce {
		t.orderChangelogs()
		t.linkChainedUpdates(byNode)
	}
}

// Watermark returns the task's watermark.
func (t *Task) Watermark() int64 { return t.merge.Watermark() }

// Close closes the processors and releases the stores, discarding uncommitted changes.
func (t *Task) Close() {
	if err := t.flow.Close(); err != nil {
		t.flow.Log.Warn("a processor could not be closed", "task", t.ID, "error", err)
	}
	for _, p := range t.leases {
		p.Release()
	}
	t.leases = nil
	for _, in := range t.order.laned {
		in.lanes.Close()
	}
}

// A changelog appends a store's changes to its topic.
type changelog struct {
	part      *state.Partition
	topic     *flow.Topic
	partition int32
	out       Output
	clock     func() int64
	now       int64            // latest reading of clock
	buffer    *changelogBuffer // nil with transactions
}

// Append implements state.Changelog.
func (l *changelog) Append(key string, value []byte, ms int64) {
	if l.buffer != nil {
		l.buffer.add(key, value, ms)
		return
	}
	l.send(flow.View(key), value, ms)
}

// send produces a record. Restoration reads event time from the row, never from the Kafka timestamp, so the
// timestamp can be clamped to the topic's limits.
func (l *changelog) send(key, value []byte, ms int64) {
	ms = max(ms, 0)
	if l.topic.Timed && (l.topic.Behind < math.MaxInt64 || ms-l.now > l.topic.Ahead/2) { // an old reading is safe for Ahead
		l.now = l.clock()
		ms = l.topic.Clamp(ms, l.now)
	}
	l.out.Send(l.topic, l.partition, key, value, ms, nil)
}

// ahead returns w + delay, saturating: the task watermark at which an operator's input reaches w.
func ahead(w, delay int64) int64 {
	if w > math.MaxInt64-delay {
		return math.MaxInt64
	}
	return w + delay
}
