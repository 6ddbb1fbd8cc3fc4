package deployments

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func TestLateRedriveIsRepairedByABackfillIntoANewSink(t *testing.T) {
	hourly := func(rejected int64, sink string) release {
		return screening(rejected, func(_ *stream.Topology, s paymentStream) {
			totals := s.GroupByKey().Windowed(window.Tumbling(time.Hour)).Reduce("hourly", add).Final()
			totals.MapRecord(func(r stream.Record[string, int64]) int64 { return r.Value }).To(topic(sink))
		})
	}
	simulate(t, func(t *testing.T, w *world) {
		w.failPayment(hourly(20, "out"))
		w.start(hourly(0, "out"))
		w.send("in", 600, clockKey(0)+"=1", clockKey(1)+"=1")
		w.hasRecords("out", "ann=1")
		w.redriveAll()
		require.Contains(t, w.openLetters()[0].Error, "backfill the store into a new sink")
		w.deploy(hourly(0, "new").backfill("hourly", 1))
		w.redriveAll()
		w.hasRecords("new", "ann=21")
		require.Empty(t, w.openLetters())
	})
}
