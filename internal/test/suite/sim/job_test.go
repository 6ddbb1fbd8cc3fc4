package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/verify"
	"github.com/weirstream/weir/internal/test/kit/verify/oracle"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A job is a topology with its input and a check of its output.
type job struct {
	top       func() *stream.Topology
	sources   map[string]int32 // partition count by topic
	sinks     map[string]int32
	input     []*kgo.Record                             // in produce order
	closes    map[string]func(int64) int64              // window closing time, by store
	check     func(got map[string]oracle.History) error // validates the sink topics
	unaudited func(verify.Store) bool                   // stores that cannot be compared with their changelogs; optional
}

// jobs maps each kind of job to a generator for about n input records.
var jobs = map[string]func(rng *rand.Rand, n int) job{
	"chains": chainsJob, "pairs": pairsJob, "tables": tablesJob, "alarms": alarmsJob, "keyed": keyedJob, "catalog": catalogJob,
}

// epoch is the start of event time in Unix milliseconds. It equals the start of the simulated clock.
const epoch = 946_684_800_000

// afterInput is how long after epoch a job starts. An event time that is ahead of the clock would not move the watermark.
const afterInput = 24 * time.Hour

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func text(name string) stream.Topic[string, string] {
	return stream.NewTopic(name, serde.String, serde.String)
}

func record(topic string, partition int, key, value string, ms int64) *kgo.Record {
	return &kgo.Record{Topic: topic, Partition: int32(partition), Key: []byte(key), Value: []byte(value), Timestamp: time.UnixMilli(ms)}
}

// same returns a check that the sinks contain exactly want.
func same(want map[string]oracle.History) func(map[string]oracle.History) error {
	return func(got map[string]oracle.History) error {
		var errs []error
		for topic, w := range want {
			if err := w.Same(got[topic]); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", topic, err))
			}
		}
		return errors.Join(errs...)
	}
}

// sorted sorts each key's values, for comparisons that ignore order.
func sorted(h oracle.History) oracle.History {
	all := oracle.History{}
	for k, v := range h {
		all[k] = slices.Sorted(slices.Values(v))
	}
	return all
}

// pick returns a random element of its arguments.
func pick[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }
