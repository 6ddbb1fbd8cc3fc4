package sensors

import (
	"cmp"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/serde"
)

// The inputs, in the order in which they win ties.
const (
	calibration = iota
	reading
)

type record struct {
	input, writer int
	sensor, time  int64
	before        int64 // the highest time of the earlier records of its partition
}

func (r record) orderTime() int64 { return max(r.time, r.before) }

// oracle sorts all input, and then processes it in one pass.
type oracle struct {
	records []record
	highest [2][writers]int64
}

func (o *oracle) Add(r *kgo.Record) error {
	sensor, err := serde.Int64.Decode(r.Value)
	added := record{input: reading, writer: int(r.Partition), sensor: sensor, time: r.Timestamp.UnixMilli()}
	if r.Topic == calibrations.Name {
		added.input = calibration
	}
	added.before = o.highest[added.input][added.writer]
	o.highest[added.input][added.writer] = added.orderTime()
	o.records = append(o.records, added)
	return err
}

func (o *oracle) Checks(wrong job.Reporter) map[string]job.Check {
	slices.SortStableFunc(o.records, func(a, b record) int {
		return cmp.Or(cmp.Compare(a.orderTime(), b.orderTime()), cmp.Compare(a.input, b.input), cmp.Compare(a.writer, b.writer))
	})
	lookups, timeouts := &check{calibrated.Name, wrong, map[int64][]int64{}}, &check{alerts.Name, wrong, map[int64][]int64{}}
	calibratedAt, readAt := map[int64]int64{}, map[int64]int64{}
	for _, r := range o.records {
		if r.input == calibration {
			calibratedAt[r.sensor] = r.time
			continue
		}
		if at, ok := calibratedAt[r.sensor]; ok {
			lookups.expect(r.sensor, at)
		}
		if at, ok := readAt[r.sensor]; ok && at+timeoutMs <= r.before {
			timeouts.expect(r.sensor, at)
		}
		readAt[r.sensor] = r.time
	}
	for sensor, at := range readAt {
		timeouts.expect(sensor, at)
	}
	return map[string]job.Check{lookups.topic: lookups, timeouts.topic: timeouts}
}

// A check requires an exact sequence of values for each sensor.
type check struct {
	topic     string
	wrong     job.Reporter
	remaining map[int64][]int64
}

func (c *check) expect(sensor, value int64) { c.remaining[sensor] = append(c.remaining[sensor], value) }

func (c *check) Add(r *kgo.Record) error {
	sensor, keyErr := serde.Int64.Decode(r.Key)
	got, valueErr := serde.Int64.Decode(r.Value)
	want := c.remaining[sensor]
	at := slices.Index(want, got)
	if at != 0 {
		c.wrong("%s, partition %d, offset %d: sensor %d has %d, want %v", c.topic, r.Partition, r.Offset, sensor, got, want[:min(len(want), 1)])
	}
	c.remaining[sensor] = want[at+1:]
	return errors.Join(keyErr, valueErr)
}

func (c *check) End() {
	for sensor, want := range c.remaining {
		if len(want) > 0 {
			c.wrong("%s lacks %d results of sensor %d, from %d on", c.topic, len(want), sensor, want[0])
		}
	}
}
