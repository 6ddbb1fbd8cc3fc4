package sensors

import (
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/serde"
)

// source generates a backlog that leads up to the present, and then records with the time of the wall clock, as OrderWait requires.
// Many records of both parts have equal times.
type source struct {
	random  *rand.Rand
	backlog int64 // records that remain of it
	began   int64
	ended   bool
}

func newSource(seed uint64, records int64) job.Source {
	return &source{random: rand.New(rand.NewPCG(seed, 0)), backlog: records / 2, began: time.Now().UnixMilli()}
}

func (s *source) End() { s.ended = true }

func (s *source) Next() (*kgo.Record, error) {
	if s.ended {
		return nil, nil
	}
	r := &kgo.Record{Topic: readings.Name, Partition: s.random.Int32N(writers), Timestamp: time.Now()}
	if s.backlog > 0 {
		r.Timestamp = time.UnixMilli(s.began - s.backlog/10*10)
		s.backlog--
	}
	if s.random.IntN(3) == 0 {
		r.Topic = calibrations.Name
	}
	sensor, err := serde.Int64.Append(nil, s.random.Int64N(sensors))
	r.Key, r.Value = sensor, sensor
	return r, err
}
