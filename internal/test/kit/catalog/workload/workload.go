// Package workload runs the stream operators over the types of package catalog.
//
// A Job consists of a topology, its input and the expected output. The topology
// has one branch per scenario, which is an operator or a short chain of operators.
// Package model computes the expected output from record IDs. It depends only on
// the input, so the same job runs under streamtest and in the simulator.
//
//	WEIR_TESTS=integration WEIR_CASES=50 go test ./internal/test/kit/catalog/workload -run TestModel/bigint -workload.only hopping
package workload

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/catalog"
	"github.com/weirstream/weir/internal/test/kit/model"
	"github.com/weirstream/weir/stream"
)

// The topics of a job. Output keys have the form "scenario/key".
const (
	InputTopic      = "in"
	GlobalTopic     = "global"
	OutputTopic     = "out"
	DeadLetterTopic = "dead"
)

// A Fault says how user functions misbehave. They fail only after modifying their arguments.
type Fault string

// The faults.
const (
	InPlace Fault = "inplace" // they update aggregates in place, and never fail
	Clobber Fault = "clobber" // they also overwrite every other value that they receive
	Flaky   Fault = "retry"   // like Clobber, and some calls fail once; the output must not change
	Poison  Fault = "poison"  // some records always fail; they must leave only a dead letter
)

// Faults lists all faults.
var Faults = []Fault{InPlace, Clobber, Flaky, Poison}

// Config determines a job.
type Config struct {
	Seed       uint64
	Records    int
	Partitions int // of InputTopic
	Fault      Fault
	Include    func(scenario string) bool
}

// A Job is a topology with its input and expected output.
type Job struct {
	Topology func() *stream.Topology
	Global   []*kgo.Record // must be consumed before Input; empty unless a scenario reads GlobalTopic
	Input    []*kgo.Record

	expected map[string]expectation // by scenario
	poisoned []string               // values of the records that become dead letters

	// failed holds the Flaky calls that have failed already. It outlives restarts, because
	// the engine may add an accepted record again, outside the error policy.
	failed sync.Map
}

// ResetFaults prepares the job for another run from the start of its input.
func (j *Job) ResetFaults() { j.failed.Clear() }

// Scenarios returns the names of the job's scenarios in sorted order.
func (j *Job) Scenarios() []string { return slices.Sorted(maps.Keys(j.expected)) }

const (
	startMs = 946_684_800_000
	boundMs = 40 // records are out of order by at most this, so none is late
)

// generate draws the input. A record's value is its index in the events. Both sides
// of joins share one topic, which fixes their order across restarts. Only table
// scenarios treat Deleted events as tombstones.
func generate(cfg Config, keys [][]byte) (events []model.TableEvent, records []*kgo.Record) {
	rng := rand.New(rand.NewPCG(cfg.Seed, 0))
	clock, previous := int64(startMs), map[int]model.TableEvent{}
	for i := range cfg.Records {
		k := min(rng.IntN(len(keys)), rng.IntN(len(keys))) // skewed, so that windows hold several records
		clock += rng.Int64N(10)
		e := model.TableEvent{Side: rng.IntN(2), Value: int64(i % catalog.MaxID), Deleted: rng.IntN(7) == 0}
		if p, ok := previous[k]; ok && rng.IntN(5) == 0 {
			e.Side, e.Value = p.Side, p.Value // a duplicate, or an update that changes nothing
		}
		partition := flow.Murmur2.Place(keys[k], int32(cfg.Partitions))
		e.Event = model.Event{ID: i, Partition: int(partition), Key: keyName(k), Time: clock - rng.Int64N(boundMs+1)}
		events, previous[k] = append(events, e), e
		records = append(records, &kgo.Record{
			Topic: InputTopic, Partition: partition, Key: keys[k], Value: []byte(strconv.Itoa(i)), Timestamp: time.UnixMilli(e.Time),
		})
	}
	return events, records
}

func keyName(sample int) string { return "k" + strconv.Itoa(sample) }

// failing reports whether functions fail for the value with this ID.
func failing(id int) bool { return id%5 == 3 }

func ms(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
