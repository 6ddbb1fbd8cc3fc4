package lanes

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// The job's last commit comes before a purge is due.
func TestRepartitionTopicIsPurgedAfterTheInputFallsSilent(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		f := newFixture(t)
		f.produce(250, alternating)
		f.startStateless()
		f.awaitOutput(250)
		kafkatest.Eventually(t, deadline, func() error {
			for partition, records := range kafkatest.ReadAll(t, f.addrs, rekeyed, kgo.ReadCommitted()) {
				if len(records) > 0 {
					return fmt.Errorf("partition %d still has %d records", partition, len(records))
				}
			}
			return nil
		})
	})
}
