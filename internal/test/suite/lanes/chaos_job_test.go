package lanes

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/cmd/chaos/job"
	"github.com/weirstream/weir/internal/test/cmd/chaos/jobtest"
	"github.com/weirstream/weir/internal/test/cmd/chaos/sensors"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestSensorsJobAgreesWithItsOracle(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f, j := newFixture(t), sensors.Job
		for _, topic := range slices.Concat(j.Inputs, j.Outputs) {
			kafkatest.CreateTopic(t, f.addrs, topic.Name, topic.Partitions, nil)
		}
		records := make([]*kgo.Record, 6000)
		source, oracle := j.Source(7, 2*int64(len(records))), j.Oracle()
		for i := range records {
			r, err := source.Next()
			require.NoError(t, err)
			require.NoError(t, oracle.Add(r))
			records[i] = r
		}
		f.send(records...)
		built, err := j.Topology().Build(f.config)
		require.NoError(t, err)
		require.NoError(t, built.RunUntilEnd(t.Context()))
		for _, topic := range j.Outputs {
			written := jobtest.Written{topic.Name: slices.Concat(kafkatest.ReadAll(t, f.addrs, topic.Name, kgo.ReadCommitted())...)}
			// Consecutive lookups often have equal results, so swapping two changes nothing.
			jobtest.Mutations(t, func() job.Oracle { return oracle }, written, jobtest.Case{Topic: topic.Name, Unordered: true})
		}
	})
}
