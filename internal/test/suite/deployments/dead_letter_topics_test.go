package deployments

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

func TestCompactedDeadLetterTopicIsRefused(t *testing.T) {
	for policy, remedy := range map[string]string{
		"compact": "cleanup.policy=delete,retention.bytes=-1,retention.ms=-1", "compact,delete": "cleanup.policy=delete",
	} {
		simulate(t, func(t *testing.T, w *world) {
			r := screening(10, func(_ *stream.Topology, s paymentStream) { s.To(topic("out")) })
			kafkatest.SetTopicConfigs(t, w.addrs, "failed", map[string]string{"cleanup.policy": policy})
			err := w.runFails(r)
			require.ErrorIs(t, err, stream.ErrRefused)
			_, configs, _ := strings.Cut(err.Error(), "--alter --topic failed --add-config ")
			require.Equal(t, remedy, configs)
			for config := range strings.SplitSeq(configs, ",") {
				key, value, _ := strings.Cut(config, "=")
				kafkatest.SetTopicConfigs(t, w.addrs, "failed", map[string]string{key: value})
			}
			w.start(r)
			w.send("in", 0, "ann=10", "ann=10")
			w.settle()
			require.Len(t, w.openLetters(), 2)
		})
	}
}
