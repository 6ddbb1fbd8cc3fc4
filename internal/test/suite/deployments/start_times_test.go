package deployments

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// Transaction markers have the present time, so the broker lists the first one as the first offset from fiveMinutesIn on.
var fiveMinutesIn = morning.Add(5 * time.Minute)

func sumsOfPayments(sinks ...string) release {
	return func(top *stream.Topology) {
		payments := top.Stream(topic("in")).GroupByKey()
		for _, sink := range sinks {
			payments.Reduce("sum-"+sink, add).Updates().To(topic(sink))
		}
	}
}

func sumSinceFiveMinutesIn() release {
	return sumsOfPayments("out", "new").backfill("sum-new", 1, stream.Since(fiveMinutesIn))
}

func sumFromFiveMinutesIn(top *stream.Topology) {
	top.Stream(topic("in"), stream.From(fiveMinutesIn)).GroupByKey().Reduce("sum", add).Updates().To(topic("out"))
}

// beginPayment writes a payment of ann to the first partition, in a transaction that its result ends.
func (w *world) beginPayment(producer string, minute int, amount string) (end func(kgo.TransactionEndTry)) {
	cl := kafkatest.NewClient(w.t, w.addrs, kgo.TransactionalID(producer), kgo.TransactionTimeout(10*time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(w.t, cl.BeginTransaction())
	r := &kgo.Record{Topic: "in", Key: []byte("ann"), Value: []byte(amount), Timestamp: morning.Add(time.Duration(minute) * time.Minute)}
	require.NoError(w.t, cl.ProduceSync(w.t.Context(), r).FirstErr())
	return func(how kgo.TransactionEndTry) { require.NoError(w.t, cl.EndTransaction(w.t.Context(), how)) }
}

func (w *world) commitPayment(minute int, amount string) {
	w.beginPayment("upstream", minute, amount)(kgo.TryCommit)
}

func TestSinceLeavesOutOlderRecordsBehindATransactionMarker(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(sumsOfPayments("out"))
		w.commitPayment(0, "100")
		w.settle()
		w.stop()
		w.commitPayment(2, "20")
		w.refused(sumSinceFiveMinutesIn(), deploy.Options{}, "the application has not reached")

		w.start(sumsOfPayments("out"))
		w.commitPayment(10, "3")
		w.settle()
		w.deploy(sumSinceFiveMinutesIn())
		w.hasRows("new", "ann=3")
		w.hasRows("out", "ann=123")
	})
}

func TestOlderRecordBehindAMarkerProvesThatNothingHasExpired(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(sumsOfPayments("out"))
		w.commitPayment(0, "100")
		w.commitPayment(1, "20")
		w.commitPayment(10, "3")
		w.settle()
		var firstMarker kadm.Offsets
		firstMarker.AddOffset("in", 0, 1, -1)
		_, err := w.admin.DeleteRecords(t.Context(), firstMarker)
		require.NoError(t, err)
		w.deploy(sumSinceFiveMinutesIn())
		w.hasRows("new", "ann=3")
	})
}

// A reader of committed records would get nothing after the first marker, until the open transaction ends.
func TestOpenTransactionDoesNotDelayTheStartOfATask(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.commitPayment(0, "100")
		endAborted, endOpen := w.beginPayment("aborted", 1, "20"), w.beginPayment("open", 10, "3")
		endAborted(kgo.TryAbort)
		w.start(sumFromFiveMinutesIn)
		endOpen(kgo.TryCommit)
		w.hasRows("out", "ann=3")
	})
}

func TestFromLeavesOutOlderRecordsBehindAnOpenTransaction(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.commitPayment(0, "100")
		end := w.beginPayment("open", 1, "20")
		w.commitPayment(2, "4000")
		w.commitPayment(10, "3")
		w.start(sumFromFiveMinutesIn)
		w.settle()
		end(kgo.TryCommit)
		w.hasRows("out", "ann=3")
	})
}

// If no record is recent enough, the client asks for the end of the log in a second request.
func TestFromReadsARecordThatArrivesWhileTheStartIsListed(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.send("in", 0, "ann=100")
		var hasAskedByTime, hasArrived bool
		w.cluster.ControlKey(int16(kmsg.ListOffsets), func(r kmsg.Request) (kmsg.Response, error, bool) {
			asked := r.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp
			if hasAskedByTime = hasAskedByTime || asked == fiveMinutesIn.UnixMilli(); hasAskedByTime && asked == -1 && !hasArrived {
				hasArrived = true
				w.cluster.SleepControl(func() { w.send("in", 6, "ann=20") })
			}
			return nil, nil, false
		})
		w.start(sumFromFiveMinutesIn)
		w.settle()
		w.send("in", 7, "ann=3")
		w.hasRows("out", "ann=23")
	})
}
