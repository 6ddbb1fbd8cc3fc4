package flow

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/window"
)

// A Task is what the operators of one task share: where they write, what they
// count, and what the task must do for them.
type Task struct {
	Sub       int32 // the sub-topology
	Partition int32
	App       string // begins the names of internal topics

	Out   Output
	Trace *Tracer  // nil makes no spans
	Names []string // of nodes, by id
	Now   func() int64
	Sleep func(ms int64) error // between retries; an error ends the task

	Holds  map[int]int64     // by node: how far its input is behind the task's watermark, ms
	InTurn map[int]bool      // nodes that must not hold records back
	Drops  map[DropKey]int64 // since the last commit
	// Letters is the dead letters since the last commit, by topic.
	Letters map[string]int64

	// EarlyFired replaces Context.Fired, by node, in all but the last stage of a task. It is nil if there is only one.
	EarlyFired []*int64

	Router Router // for dead letters and redriven records; nil outside of a topology
	routes routeCache

	Globals map[int]Global // by node: the tables that all tasks of the instance share

	// Life ends when the task must stop what it is doing.
	Life  context.Context
	Log   *slog.Logger
	Async func() Executor // returns a new one
	// Naming says how the operator of a node names what it calls others for.
	Naming func(node int) *Naming

	Watch   *Stopwatch    // measures users' functions; nil unless the task is slow
	Waited  time.Duration // for calls that run beside the task, in all
	Emitted Emitted       // updates of the commit under way

	stateful []Stateful
	closers  []func() error
	lower    func(node int, deadline int64)
	wall     func(at int64)
	pass     func(node int, watermark int64)
	memo     map[int]any
	tables   map[int]any // by node: what others may look up
	open     OpenStore
}

// An OpenStore leases a store's partition, restored, with its changelog and how
// far its closings had come.
type OpenStore func(node int, d state.Descriptor) (*state.Partition, state.Changelog, state.Progress, error)

// NewTask returns a task to build operators for.
func NewTask(sub, partition int32, out Output, names []string, open OpenStore) *Task {
	return &Task{
		Sub: sub, Partition: partition, Out: out, Names: names, open: open,
		Drops: map[DropKey]int64{}, Letters: map[string]int64{}, memo: map[int]any{}, tables: map[int]any{},
		lower: func(int, int64) {}, wall: func(int64) {}, pass: func(int, int64) {},
		Life: context.Background(), Log: slog.Default(), Async: func() Executor { return &Inline{} },
	}
}

// Store opens the store of a node.
func (t *Task) Store(node int, d state.Descriptor) (*state.Partition, state.Changelog, state.Progress, error) {
	return t.open(node, d)
}

// Register adds an operator with state. Operators register after those
// downstream of them, since they are built from the sinks up; Stateful returns
// them in the order in which records pass.
func (t *Task) Register(s Stateful) { t.stateful = append([]Stateful{s}, t.stateful...) }

// Stateful returns the operators with state, upstream first.
func (t *Task) Stateful() []Stateful { return t.stateful }

// OnLower sets what is called when an operator has something to close at a
// watermark, in terms of its own input, earlier than it said before.
func (t *Task) OnLower(f func(node int, deadline int64)) { t.lower = f }

// Lower tells that the operator of a node has something to close at deadline.
func (t *Task) Lower(node int, deadline int64) { t.lower(node, deadline) }

// OnLowerWall sets what is called when an operator has something to do at a time
// of the engine's clock, earlier than it said before.
func (t *Task) OnLowerWall(f func(at int64)) { t.wall = f }

// LowerWall tells that an operator has something to do at a time of the engine's
// clock.
func (t *Task) LowerWall(at int64) { t.wall(at) }

// OnPass sets what is called when time has passed a Holder.
func (t *Task) OnPass(f func(node int, watermark int64)) { t.pass = f }

// Pass tells that a watermark has passed the Holder of a node.
func (t *Task) Pass(node int, watermark int64) { t.pass(node, watermark) }

// Provide lets the other operators of the task look into the table of a node.
func (t *Task) Provide(node int, view any) { t.tables[node] = view }

// Provided returns what was provided for a node, nil if nothing was.
func (t *Task) Provided(node int) any { return t.tables[node] }

// OnClose lets f be called when the task ends.
func (t *Task) OnClose(f func() error) { t.closers = append(t.closers, f) }

// Close calls what was to be called when the task ends.
func (t *Task) Close() error {
	var errs []error
	for _, f := range t.closers {
		errs = append(errs, f())
	}
	t.closers = nil
	return errors.Join(errs...)
}

// Memo returns what build makes for a node, and makes it once per task: a node
// with several parents is one operator.
func Memo[T any](t *Task, node int, build func() (T, error)) (T, error) {
	if m, ok := t.memo[node]; ok {
		return m.(T), nil
	}
	m, err := build()
	if err == nil {
		t.memo[node] = m
	}
	return m, err
}

// A Stateful is an operator that owns a store, or that holds records back. Its methods are called by the
// task's worker.
type Stateful interface {
	Cache
	// Node is the operator's node id.
	Node() int
	// Deadline is the watermark at which Fire has something to do; MaxInt64 for
	// never.
	Deadline() int64
	// Fire emits what is due at the watermark, at most about limit results, and
	// says whether more is due.
	Fire(c *Context, watermark int64, limit int) (more bool, err error)
	// Flush emits updates and appends dirty rows to the changelog.
	Flush(c *Context, commit, watermark int64) error
	// Progress is how far closing has come.
	Progress() state.Progress
	// Resume is the least watermark that a closing which was interrupted goes on
	// at; MinInt64 if none was. Until it has ended no record may come in.
	Resume() int64
	// NeededFrom is the changelog offset before which nothing is needed; false
	// if only compaction shortens this changelog.
	NeededFrom(watermark int64) (int64, bool)
	// Each calls f with every row as the open transaction sees it: key, window if
	// it has one, and value.
	Each(f func(key any, w window.Span, value any) bool) error
}

// A Cache is what every store does itself. Operators embed it beside their store,
// and not the store: each method of what is embedded is compiled once more for
// every type of record that a user has.
type Cache interface {
	// Committed tells that a commit is final.
	Committed(commit int64, pos state.Position)
	// WriteBehind writes rows that have waited since commit due to Pebble.
	WriteBehind(due int64, limit int) (int, error)
	// Bytes is about the memory that the cache takes.
	Bytes() int64
	// Dirty is the number of rows changed since the last barrier.
	Dirty() int
	// Unwritten is the number of committed changes that Pebble does not hold yet.
	Unwritten() int
	// Evict frees n bytes of cache, if it can, and returns how many it did.
	Evict(n int64) (int64, error)
	// Show lets others see the committed rows, if they have asked. It says whether it must be called again for that.
	Show() (more bool)
}

// A Clocked is a Stateful with something to do by the engine's clock.
type Clocked interface {
	Stateful
	// WallDeadline is the time at which FireWall has something to do; MaxInt64
	// for never.
	WallDeadline() int64
	// FireWall is Fire by the clock.
	FireWall(c *Context, now int64, limit int) (more bool, err error)
}

// A Piecewise is a Stateful whose store has pieces with names.
type Piecewise interface {
	// EachOf is Each for one piece.
	EachOf(piece string, f func(key any, w window.Span, value any) bool) error
}

// An Output takes the records that a task writes. It copies keys and values;
// headers it keeps.
type Output interface {
	// Topic returns what is known of a topic, or an error if it does not exist.
	Topic(name string) (*Topic, error)
	// Send writes a record in the open transaction.
	Send(t *Topic, partition int32, key, value []byte, ms int64, headers []kgo.RecordHeader)
	// SendCarried is Send to a repartition topic: the watermark that the record
	// carries, and its exact event time, go along in a header.
	SendCarried(t *Topic, partition int32, key, value []byte, ms, carried int64, headers []kgo.RecordHeader)
}

// A Topic is a topic as the brokers have it.
type Topic struct {
	Name       string
	Partitions int32
	MaxBytes   int32 // of a batch, and so of a record
	Limits           // what else they ask of a record
	Keeps      int64 // for how long it keeps records, ms; Forever; 0 if that is not known
}

// Forever is how long a topic keeps records that is compacted, or has no retention.
const Forever = math.MaxInt64

// ErrNoTopic is what NoTopic wraps.
var ErrNoTopic = errors.New("does not exist")

// NoTopic is the error of a topic that does not exist.
func NoTopic(name string) error {
	return fmt.Errorf("topic %s %w: create it, Weir creates only its own internal topics", name, ErrNoTopic)
}

// A Source reads the records of one topic into a task.
type Source interface {
	// TimeOf is the event time of the record that is to be read next, as far as it
	// can be told.
	TimeOf(rec *kgo.Record) int64
	// Read decodes a record and hands it on. It returns the record's event
	// time, and false if the record must not move the watermark.
	Read(c *Context, rec *kgo.Record) (ms int64, moves bool)
}
