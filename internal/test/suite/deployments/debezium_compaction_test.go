package deployments

import (
	"testing"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestDebeziumTableIsBackfilledFromACompactedTopic(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		kafkatest.SetTopicConfigs(t, w.addrs, "in", map[string]string{"cleanup.policy": "compact"})
		w.start(capturedCredits(withScale2, "out"))
		w.capture(creditChange{0, "ann", 1, 2, 1}, creditChange{0, "bob", 2, 2, 2}, creditChange{0, "ann", 3, 2, 3})
		w.capture(creditChange{0, "bob", 4, 2, 0}, creditChange{0, "cat", 5, 2, 5})
		w.hasRows("out", "ann=3", "cat=5")
		w.cluster.Compact()
		w.deploy(capturedCredits(withScale2, "out", "new").backfill("in-newest", 1))
		w.capture(creditChange{1, "bob", 2, 2, 2})
		w.hasRows("new", "ann=3", "cat=5")
	})
}
