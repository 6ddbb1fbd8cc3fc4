package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/verify"
	"github.com/weirstream/weir/internal/test/verify/oracle"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A job is a topology with its input, and what must come of that.
type job struct {
	top       func() *stream.Topology
	sources   map[string]int32 // partitions
	sinks     map[string]int32
	input     []*kgo.Record                             // in the order in which they are written
	closes    map[string]func(int64) int64              // by store, when rows of windows are closed
	check     func(got map[string]oracle.History) error // of the sinks
	unaudited func(verify.Store) bool                   // stores that cannot be compared with their changelogs; optional
}

// jobs make a job of a kind whose sources hold about n records.
var jobs = map[string]func(rng *rand.Rand, n int) job{
	"chains": chainsJob, "pairs": pairsJob, "tables": tablesJob, "alarms": alarmsJob, "keyed": keyedJob, "catalog": catalogJob,
}

// epoch is the event time at which inputs begin, ms: that of the clock.
const epoch = 946_684_800_000

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func text(name string) stream.Topic[string, string] {
	return stream.NewTopic(name, serde.String, serde.String)
}

// record is one record of an input.
func record(topic string, partition int, key, value string, ms int64) *kgo.Record {
	return &kgo.Record{Topic: topic, Partition: int32(partition), Key: []byte(key), Value: []byte(value), Timestamp: time.UnixMilli(ms)}
}

// same requires that sinks hold exactly this.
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

// sorted is a history without its order.
func sorted(h oracle.History) oracle.History {
	all := oracle.History{}
	for k, v := range h {
		all[k] = slices.Sorted(slices.Values(v))
	}
	return all
}

// pick returns one of its arguments.
func pick[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }
