package deployments

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// disordered sums payments that may be five minutes out of order.
var disordered = release(func(top *stream.Topology) {
	top.Stream(topic("in"), stream.Watermarks(watermark.Bounded(5*time.Minute))).GroupByKey().
		Windowed(window.Tumbling(time.Hour)).Reduce("hourly", add).Final().SelectKeyRecord(bounds).To(topic("out"))
})

var sinceSecondHour = disordered.backfill("hourly", 1, stream.Since(morning.Add(time.Hour)))

func TestSinceAllowsForAnExpiredRecordThatWasOutOfOrder(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(disordered)
		w.send("in", 61, "ann=100")
		w.settle()
		w.deleteRecords("in")
		w.send("in", 59, "ann=1")
		w.send("in", 70, "ann=2")
		w.settle()
		remedy := w.remedy(sinceSecondHour, "has deleted old records", "to give up the earlier records")
		require.Contains(t, remedy, "01:04:00.001Z")

		w.send("in", 130, "ann=4")
		w.settle()
		w.deploy(disordered.backfill("hourly", 1, stream.Since(sinceIn(remedy))))
		w.send("in", 190, "ann=8")
		w.hasRecords("out", "0-60=1", "60-120=102", "120-180=4")
	})
}

func TestSinceAllowsForACompactedRecordThatWasOutOfOrder(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		kafkatest.SetTopicConfigs(t, w.addrs, "in", map[string]string{"cleanup.policy": "compact"})
		w.start(disordered)
		w.send("in", 10, clockKey(0)+"=1", clockKey(1)+"=1")
		w.send("in", 61, "ann=100")
		w.send("in", 59, "bob=1", "cy=1", "dan=1")
		w.send("in", 70, "ann=2")
		w.send("in", 71, "eve=1", "fay=1", "gus=1", "hal=1")
		w.settle()
		w.cluster.Compact()
		w.refused(sinceSecondHour, deploy.Options{}, "is compacted and has lost offset")
	})
}
