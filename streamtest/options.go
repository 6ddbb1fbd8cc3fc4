package streamtest

import (
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/repartition"
)

// An Option configures the simulated environment of a test, such as its partition counts or commit frequency. Pass
// options to [New] or [Shuffle].
type Option func(*options)

type options struct {
	partitions        int32
	partitionOf       map[string]int32
	missing           map[string]bool
	maxBytes          int32
	workers           int
	format            int // see RepartitionFormat
	commitEvery       int
	crashEvery        int
	cache             int64 // bytes; -1: no limit
	clock             time.Time
	seed              uint64
	closeStep         int  // overrides task.CloseStep if not 0
	commitWhileFiring bool // commit after every Task.Step
	wipe              bool // crashes lose the state directory
	transactional     bool // see TransactionalInput
	reverseIdle       bool // partitions go idle in the reverse of the seeded order
	cases             int  // number of Shuffle cases
	duplicates        bool // Shuffle resends records
	observer          *observer
	audit             func(w *worker, committed bool) // internal test hook, called before and after each commit
}

func defaults() options {
	return options{
		partitions: 1, partitionOf: map[string]int32{}, missing: map[string]bool{}, workers: 1, commitEvery: 1, cache: -1,
		clock: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), seed: 1,
		cases: 100, format: repartition.Format,
	}
}

// Partitions sets the partition count of the named topics, or of all topics if none is named. Partition counts
// determine the number of tasks. The default is 1.
func Partitions(n int, topics ...string) Option {
	return func(o *options) {
		if len(topics) == 0 {
			o.partitions = int32(n)
		}
		for _, t := range topics {
			o.partitionOf[t] = int32(n)
		}
	}
}

// Workers simulates n app instances: the topology's tasks are distributed over n workers, each with its own
// transactions. The default is 1.
func Workers(n int) Option { return func(o *options) { o.workers = n } }

// RepartitionFormat has no effect, like [stream.Config.RepartitionFormat]. The value 1 logs a warning.
func RepartitionFormat(format int) Option { return func(o *options) { o.format = format } }

// CommitEvery commits every n steps instead of after each one. A step is a call to Send, SendRecord, SendBytes, Advance
// or Sleep. Advance, Sleep and methods that read output always commit. Uncommitted input is reprocessed after a Crash.
func CommitEvery(n int) Option { return func(o *options) { o.commitEvery = n } }

// CrashEvery calls [Driver.Crash] automatically after every n test steps, such as Send, Advance or Sleep.
func CrashEvery(n int) Option { return func(o *options) { o.crashEvery = n } }

// TransactionalInput writes each input record as an exactly-once producer would after a failure: first in a transaction that
// aborts, and then in one that commits. Transaction markers have the time of the simulated wall clock, and the offsets
// of the records are not consecutive.
func TransactionalInput() Option { return func(o *options) { o.transactional = true } }

// Cache limits each task's state cache to the given size after each commit. Evicted rows are read back from the state
// directory. By default there is no limit.
func Cache(bytes int64) Option { return func(o *options) { o.cache = bytes } }

// Clock sets the initial time of the simulated wall clock, which advances with Sleep and retry backoff. The default is
// 2026-01-01 00:00 UTC.
func Clock(at time.Time) Option { return func(o *options) { o.clock = at } }

// Missing simulates a topic that does not exist. All other topics are created on first use.
func Missing(topic string) Option { return func(o *options) { o.missing[topic] = true } }

// MaxMessageBytes sets max.message.bytes for every topic that the app writes,
// including changelog and repartition topics. As in production, a state row that
// exceeds it stops the app. By default there is no limit; Kafka's default is 1048588.
func MaxMessageBytes(n int) Option { return func(o *options) { o.maxBytes = int32(n) } }

// Seed seeds the driver's random choices, such as when rows are written to the state directory, what share of the unsynced
// writes a crash loses, and the order in which partitions go idle at the same time. Results must not depend on the seed.
// The default is 1.
func Seed(seed uint64) Option { return func(o *options) { o.seed = seed } }

func (o *options) topic(name string) *flow.Topic {
	n := o.partitions
	if p, ok := o.partitionOf[name]; ok {
		n = p
	}
	return &flow.Topic{Name: name, Partitions: n, MaxBytes: o.maxBytes}
}
