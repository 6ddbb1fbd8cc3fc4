package orders

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/serde"
)

// oracle relies on the source, which pays an order at most once, and always within the join window.
type oracle struct {
	balances, revenue, counts map[string]int64
	watermarks                [partitions]int64
}

func newOracle() job.Oracle {
	return &oracle{balances: map[string]int64{}, revenue: map[string]int64{}, counts: map[string]int64{}}
}

func (o *oracle) Add(r *kgo.Record) error {
	cents, err := serde.Int64.Decode(r.Value)
	if r.Topic == payments.Name {
		o.balances[string(r.Key)] -= cents
		return err
	}
	o.balances[string(r.Key)] += cents
	o.counts[shopOf(cents)]++
	ms := r.Timestamp.UnixMilli()
	o.watermarks[r.Partition] = max(o.watermarks[r.Partition], ms)
	for start := ms - ms%windowAdvance; start+windowSize > o.watermarks[r.Partition]; start -= windowAdvance {
		o.revenue[windowKey(shopOf(cents), start)] += cents
	}
	return err
}

func (o *oracle) Checks(wrong job.Reporter) map[string]job.Check {
	return map[string]job.Check{
		balances.Name: &check{balances.Name, wrong, maps.Clone(o.balances), nil},
		revenue.Name:  &check{revenue.Name, wrong, maps.Clone(o.revenue), nil},
		counts.Name:   &check{counts.Name, wrong, maps.Clone(o.counts), map[string]int64{}},
	}
}

// A check requires the final value of each key exactly once.
type check struct {
	topic     string
	wrong     job.Reporter
	remaining map[string]int64
	updates   map[string]int64 // the latest of the rising values before the final one; nil if there must be none
}

func (c *check) Add(r *kgo.Record) error {
	got, err := serde.Int64.Decode(r.Value)
	key := string(r.Key)
	switch want, isDue := c.remaining[key]; {
	case isDue && got == want:
		delete(c.remaining, key)
	case c.updates != nil && c.updates[key] < got && got < want:
		c.updates[key] = got
	default:
		c.wrong("%s, partition %d, offset %d: %s has %d, want %d (due: %t)", c.topic, r.Partition, r.Offset, key, got, want, isDue)
	}
	return err
}

func (c *check) End() {
	for key, want := range c.remaining {
		c.wrong("%s lacks the result %d of %s", c.topic, want, key)
	}
}
