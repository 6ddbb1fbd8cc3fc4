package batch

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A Job is a topology with its input. All times are in ms.
type Job struct {
	Nodes      []Node // each after its inputs; a node without a consumer writes to a topic
	Records    []Input
	Partitions int // of every topic
	Ending     Ending

	AtLeastOnce bool // the job may process input again; its sinks are checked only for lost results
	Ordered     bool // repartition topics keep the order of event time, as in format 2
	Recent      bool // the event times are just after LoadTime, so that a run can follow the wall clock
	Rescaled    bool // the repartition topics get more partitions at some point of the run
	SourcesGrow bool // with Rescaled: so do the source topics, in each of which the event times must strictly increase
}

// A Node is one operator of the DSL, together with the calls that belong to it, such as the Repartition after a SelectKey.
type Node struct {
	Op Op
	In []int // indexes of the nodes that it reads

	A, B, Grace int64 // parameters; see the Op constants
	Variant     int   // selects an option that changes the result; see the Op constants
	Form        int   // selects among DSL methods that give the same result, such as Map and MapRecord

	// Sources only.
	Timestamps bool // event time is in the value, and the Kafka timestamp is Job.KafkaTime
	Early      bool // the job processes all of this topic before the others receive their first record
}

// An Input is a record in a source topic.
type Input struct {
	Source  int // index of the node
	Key     string
	Time    int64
	Payload int64 // below 1000
	Deleted bool
}

// An Ending is what makes the last windows of a run close.
type Ending string

// The endings.
const (
	Heartbeat Ending = "heartbeat" // a record at Job.HeartbeatTime in every partition
	Bounded   Ending = "bounded"   // RunUntilEnd
	Idle      Ending = "idle"      // all sources have an idle timeout; windows that the watermark does not reach stay open
	Advance   Ending = "advance"   // all sources have an idle timeout and AdvanceWhenIdle
)

// An Op is a kind of node.
type Op string

// Sources. A is the out-of-order bound.
const (
	Stream Op = "stream"
	Table  Op = "table"
	Global Op = "global"
)

// Operators from stream to stream.
const (
	Filter        Op = "filter"
	Map           Op = "map"
	TryMap        Op = "try-map" // fails for some values, under Skip
	FlatMap       Op = "flat-map"
	DeleteWhen    Op = "delete-when"
	Peek          Op = "peek"  // and other operators that leave keys and values alone
	Split         Op = "split" // Variant 1 is the rest
	Merge         Op = "merge"
	Rekey         Op = "rekey" // to one of A keys
	Repartition   Op = "repartition"
	Cut           Op = "cut" // one job writes a topic, and another reads it later with the out-of-order bound A
	MapAsync      Op = "map-async"
	MapDurable    Op = "map-durable"    // returns its argument, for some values after a failed attempt
	Deduplicate   Op = "deduplicate"    // within A
	LatestVersion Op = "latest-version" // with the TTL A, if not 0; Variant 1 is the stale records
	Newest        Op = "newest"         // keeps times for A
	SortByTime    Op = "sort-by-time"   // with Grace; Variant 1 is the late records
	ProcessState  Op = "process-state"  // emits a running sum with the TTL A, if not 0
	ProcessTimer  Op = "process-timer"  // emits the sum of the values of each time, A later
	Watchdog      Op = "watchdog"       // emits the last value of a key after A without another; only in an Ordered job
	Forever       Op = "forever"        // sums with EveryRecords(A); Variant 1 is Afresh
)

// Window aggregates. With two inputs they are cogroups. Variant 1 counts instead of summing.
const (
	Tumbling      Op = "tumbling"       // of size A
	Hopping       Op = "hopping"        // of size A*B, advancing by B
	Sliding       Op = "sliding"        // of length A
	Cumulative    Op = "cumulative"     // in steps of B up to A*B
	Session       Op = "session"        // with the gap A
	Late          Op = "late"           // the late records of the window that Variant selects from Windows
	WindowUpdates Op = "window-updates" // the updates of such a window, keyed by key and window
	ByWindow      Op = "by-window"      // such a window as a table, regrouped by key
)

// Windows lists the kinds of windows.
var Windows = []Op{Tumbling, Hopping, Session, Sliding, Cumulative}

// Joins of streams.
const (
	Join       Op = "join"        // Between(A, B); Variant has the flags below
	JoinTable  Op = "join-table"  // Variant has KeepLeft
	JoinGlobal Op = "join-global" // by a key out of A; Variant has KeepLeft
	JoinAsOf   Op = "join-as-of"  // with the retention Grace+A; Variant has KeepLeft
)

// Flags in the Variant of a join.
const (
	KeepLeft  = 1 << iota
	KeepRight // requires KeepLeft
	Where     // requires KeepLeft
	KeepTime  // of the left record
	Unbounded // join.Forever instead of A, B and Grace; excludes the others
)

// Operators that make or read tables.
const (
	ToTable     Op = "to-table"  // with the TTL A, if not 0
	Aggregate   Op = "aggregate" // likewise; a cogroup with two inputs; Variant 1 counts
	TableFilter Op = "table-filter"
	TableMap    Op = "table-map"
	TableJoin   Op = "table-join"   // Variant has KeepLeft and KeepRight
	JoinForeign Op = "join-foreign" // by a key out of A; Variant has KeepLeft
	GroupTable  Op = "group-table"  // sums by a key out of A; Variant 1 counts
	Top         Op = "top"          // the first Variant/2+1 rows by a key out of A, Folded; Bottom if Variant is odd
	Updates     Op = "updates"
	Every       Op = "every"   // Updates(Every(A))
	Changes     Op = "changes" // the Pair of the old and the new value; Variant 1 is the new value or a tombstone
)

// A Kind is the type of a node's output.
type Kind int

// The kinds.
const (
	KindStream Kind = iota
	KindTable
	KindGlobal
)

// Output returns the kind of the operator's output.
func (op Op) Output() Kind {
	switch op {
	case Global:
		return KindGlobal
	case Table, ToTable, Aggregate, TableFilter, TableMap, TableJoin, JoinForeign, GroupTable, Top, ByWindow:
		return KindTable
	}
	return KindStream
}

// Inputs returns the kinds of the inputs that the operator requires.
func (op Op) Inputs() []Kind {
	switch op {
	case Stream, Table, Global:
		return nil
	case Merge, Join, JoinAsOf:
		return []Kind{KindStream, KindStream}
	case JoinTable:
		return []Kind{KindStream, KindTable}
	case JoinGlobal:
		return []Kind{KindStream, KindGlobal}
	case TableJoin, JoinForeign:
		return []Kind{KindTable, KindTable}
	case TableFilter, TableMap, GroupTable, Top, Updates, Every, Changes:
		return []Kind{KindTable}
	}
	return []Kind{KindStream}
}

// Window returns the kind of window that a node uses.
func (n Node) Window() Op {
	if n.Op == Late || n.Op == WindowUpdates || n.Op == ByWindow {
		return Windows[n.Variant]
	}
	return n.Op
}

// Counts reports whether an aggregate counts its records instead of summing them.
func (n Node) Counts() bool { return n.Variant == 1 && n.Window() == n.Op && n.Op != Forever }

// Fold is the Variant of an Aggregate, Tumbling or Hopping whose result depends on the order of its records.
const Fold = 2

// Folds reports whether the node is an aggregate with the Variant Fold.
func (n Node) Folds() bool {
	return n.Variant == Fold && (n.Op == Aggregate || n.Op == Tumbling || n.Op == Hopping)
}

// Consumers returns the nodes that read node i.
func (j *Job) Consumers(i int) (list []int) {
	for c, n := range j.Nodes {
		if slices.Contains(n.In, i) {
			list = append(list, c)
		}
	}
	return list
}

// Sinks returns the nodes whose output is written to a topic.
func (j *Job) Sinks() (list []int) {
	for i, n := range j.Nodes {
		if n.Op != Global && j.Consumers(i) == nil {
			list = append(list, i)
		}
	}
	return list
}

// partitioner is slow to create. It uses no state for records with a key.
var partitioner = kgo.StickyKeyPartitioner(nil).ForTopic("")

// Partition returns the partition of a key, as Kafka's default partitioner computes it.
func (j *Job) Partition(key string) int {
	return partitioner.Partition(&kgo.Record{Key: []byte(key)}, j.Partitions)
}
