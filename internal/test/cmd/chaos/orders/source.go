package orders

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/serde"
)

// source generates one order per millisecond, some of them delayed, and pays most of them after up to half the join window.
type source struct {
	random *rand.Rand
	began  int64
	orders int64
	lag    int64 // between an order and its payment
	pays   bool  // the next record is a payment
	ended  bool
}

func newSource(seed uint64, records int64) job.Source {
	began := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
	return &source{random: rand.New(rand.NewPCG(seed, 0)), began: began, lag: min(records/10, paidWithin/2)}
}

func (s *source) End() { s.ended = true }

func (s *source) Next() (*kgo.Record, error) {
	if s.ended {
		return nil, nil
	}
	ms := s.began + s.orders
	if s.pays {
		s.pays = false
		return s.record(payments.Name, s.orders-s.lag, ms)
	}
	s.orders++
	s.pays = s.orders > s.lag && s.random.IntN(10) > 0
	if s.random.IntN(20) == 0 {
		ms -= s.random.Int64N(maxDelay)
	}
	return s.record(placed.Name, s.orders, ms)
}

var byKey = kgo.StickyKeyPartitioner(nil)

func (s *source) record(topic string, order, ms int64) (r *kgo.Record, err error) {
	r = &kgo.Record{Topic: topic, Key: fmt.Append(nil, order), Timestamp: time.UnixMilli(ms)}
	r.Partition = int32(byKey.ForTopic(topic).Partition(r, partitions))
	r.Value, err = serde.Int64.Append(nil, 1+s.random.Int64N(100_000))
	return r, err
}
