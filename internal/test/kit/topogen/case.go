package topogen

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/test/kit/model/batch"
)

// A Case is a job and the conditions under which it runs.
type Case struct {
	batch.Job
	Conditions
}

// Conditions are what must not change the result of a job.
type Conditions struct {
	Live          bool          // records arrive one by one while the job runs, instead of before it starts
	Transactional bool          // each record is written in a transaction
	Aborted       bool          // aborted transactions lie between the records
	Compacted     bool          // the topics of tables have gaps from compaction
	Skipped       bool          // undecodable records lie between the records
	Distant       bool          // there are three brokers at different distances
	Kafka3        bool          // the brokers offer only the original transaction protocol
	ShortQueues   bool          // the queues hold only a few records, so inputs pause often
	Crash         bool          // the job crashes and restarts
	Workers       int           // 0 is the same as 1
	Commits       time.Duration // the commit interval; 0 is the default
	Seed          uint64        // for the remaining choices of a run
	Combining     Combining

	// For an Ordered job.
	Peers     int           // further instances
	Scales    bool          // an instance joins or leaves
	Savepoint bool          // the job is stopped, saved, and restored on empty disks
	OrderWait time.Duration // the setting
	Lateness  time.Duration // live records are written up to this long after their event time
}

// GoString formats the case as a Go expression, without its zero fields.
func (c Case) GoString() string {
	var b strings.Builder
	fmt.Fprintf(&b, "{\n\tJob: batch.Job{\n\t\tPartitions: %d, Ending: %q,", c.Partitions, c.Ending)
	modes := c.Job
	modes.Nodes, modes.Records, modes.Partitions, modes.Ending = nil, nil, 0, ""
	if text := fields(modes); text != "" {
		fmt.Fprintf(&b, " %s,", text)
	}
	b.WriteString("\n\t\tNodes: []batch.Node{\n")
	for i, n := range c.Nodes {
		fmt.Fprintf(&b, "\t\t\t{%s}, // %d\n", fields(n), i)
	}
	b.WriteString("\t\t},\n\t\tRecords: []batch.Input{\n")
	for _, r := range c.Records {
		fmt.Fprintf(&b, "\t\t\t{%s},\n", fields(r))
	}
	fmt.Fprintf(&b, "\t\t},\n\t},\n\tConditions: Conditions{%s},\n}", fields(c.Conditions))
	return b.String()
}

func fields(of any) string {
	var list []string
	for field, value := range reflect.ValueOf(of).Fields() {
		switch d, isDuration := value.Interface().(time.Duration); {
		case value.IsZero():
		case isDuration:
			list = append(list, fmt.Sprintf("%s: %d * time.Millisecond", field.Name, d.Milliseconds()))
		case value.CanUint():
			list = append(list, fmt.Sprintf("%s: %d", field.Name, value.Uint()))
		default:
			list = append(list, fmt.Sprintf("%s: %#v", field.Name, value.Interface()))
		}
	}
	return strings.Join(list, ", ")
}

// clone returns a copy that shares no memory with c.
func (c Case) clone() Case {
	c.Nodes, c.Records = slices.Clone(c.Nodes), slices.Clone(c.Records)
	for i := range c.Nodes {
		c.Nodes[i].In = slices.Clone(c.Nodes[i].In)
	}
	return c
}

// Replay returns a case that finds the same logs as a backlog, and processes them without faults and with other commits.
func (c Case) Replay() Case {
	c.Live, c.Crash, c.Scales, c.Savepoint, c.Peers, c.OrderWait = false, false, false, false, 0, 0
	c.Workers, c.ShortQueues = 1, !c.ShortQueues
	if c.Commits < 100*time.Millisecond {
		c.Commits = 300 * time.Millisecond
	} else {
		c.Commits = 5 * time.Millisecond
	}
	return c
}

// GoesIdle reports whether the sources have an idle timeout.
func (c Case) GoesIdle() bool { return c.Ending == batch.Idle || c.Ending == batch.Advance }

// Count returns the number of nodes with one of the operators.
func (c Case) Count(ops ...batch.Op) (n int) {
	for _, node := range c.Nodes {
		if slices.Contains(ops, node.Op) {
			n++
		}
	}
	return n
}

// maxRecords limits the output of each node, which joins can multiply.
const maxRecords = 150

// Expect returns the result of a case. It returns an error if that is undefined, or if Build rejects a topology.
func (c Case) Expect() (batch.Result, error) {
	if c.Live && (c.GoesIdle() || c.Count(batch.Cut) > 0) {
		return batch.Result{}, fmt.Errorf("%w: live input may arrive after an idle timeout, or after its writer has run", batch.ErrUndefined)
	}
	want, err := batch.Interpret(&c.Job)
	if err != nil {
		return want, err
	}
	if len(want.Sinks) == 0 || slices.Max(want.Sizes) > maxRecords {
		return want, fmt.Errorf("the job has no sink, or a node emits more than %d records", maxRecords)
	}
	return want, c.validate()
}
