package commands

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// A customer's number is the event time. At the edit, half of the rows are in frames, and the others wait for the watermark.
func TestEditedFrameIsBackfilled(t *testing.T) {
	const sql = `SET application_name = 'APP';
CREATE TABLE visits (customer int, ts timestamptz GENERATED ALWAYS AS (to_timestamp(1e9 + customer)),
  WATERMARK FOR ts AS ts - INTERVAL '100 s') WITH (topic = 'APP-visits');
CREATE MATERIALIZED VIEW nearby WITH (topic = 'APP-traffic') AS SELECT customer, sum(n) AS n FROM (
  SELECT customer, count(*) OVER (ORDER BY ts RANGE '%d s' PRECEDING) AS n FROM visits) v GROUP BY customer;
`
	s := newShop(t)
	s.change(300)
	job := s.start(s.file(fmt.Sprintf(sql, 1)))
	client := kafkatest.NewClient(t, s.brokers, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	check := func(watermark, preceding int) {
		for partition := range int32(2) {
			r := &kgo.Record{Topic: s.app + "-visits", Partition: partition, Value: fmt.Appendf(nil, `{"customer":%d}`, 100+watermark)}
			require.NoError(t, client.ProduceSync(t.Context(), r).FirstErr())
		}
		sums := map[int]int{}
		for customer, rows := range s.visits {
			for other := customer - preceding; other <= customer && customer < watermark; other++ {
				sums[customer] += rows * s.visits[other]
			}
		}
		s.await(job, "traffic", numberRows("customer", sums))
	}
	check(15, 1)
	job = s.deployWithRemedy(job, fmt.Sprintf(sql, 4))
	check(30, 4)
}
