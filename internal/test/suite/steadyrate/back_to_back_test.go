package steadyrate

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

func twoHops() *stream.Topology {
	top := stream.New("hops")
	top.Stream(orders).Repartition("a").To(out)
	return top
}

// The coordinator rejects a request until the markers of the previous transaction are written.
func TestEarlyCommitRetriesSoonWhileATransactionCompletes(t *testing.T) {
	for _, key := range []kmsg.Key{kmsg.AddPartitionsToTxn, kmsg.Produce, kmsg.TxnOffsetCommit, kmsg.EndTxn} {
		t.Run(key.Name(), func(t *testing.T) {
			simulate(t, layout{}, func(w *world) {
				w.start(twoHops(), stream.ExactlyOnce, &requests{})
				p := w.probe()
				w.sleep(credit)
				p.send(2, credit)
				fault := w.cluster.Fault(kfake.Fault{
					Keys: []kmsg.Key{key}, Err: kerr.ConcurrentTransactions,
					When: func(req kmsg.Request) bool {
						produce, ok := req.(*kmsg.ProduceRequest)
						return !ok || produce.TransactionID != nil
					},
				})
				p.send(1, credit)
				require.Equal(w.t, 1, fault.Hits())
				require.LessOrEqual(w.t, p.latencies()[2], 25*ms)
			})
		})
	}
}

func TestEarlyCommitContinuesIfItsPartitionsCannotBeAdded(t *testing.T) {
	for _, err := range []*kerr.Error{kerr.ConcurrentTransactions, kerr.UnknownTopicOrPartition, kerr.CoordinatorLoadInProgress} {
		t.Run(err.Message, func(t *testing.T) {
			simulate(t, layout{}, func(w *world) {
				w.start(twoHops(), stream.ExactlyOnce, &requests{})
				p := w.probe()
				w.sleep(credit)
				fault := w.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.AddPartitionsToTxn}, Err: err, Count: -1})
				p.send(5, 2*credit)
				require.Positive(w.t, fault.Hits())
				require.LessOrEqual(w.t, slices.Max(p.latencies()), time.Second+10*ms)
			})
		})
	}
}

func TestEarlyCommitsDoNotPurgeMoreOften(t *testing.T) {
	simulate(t, layout{}, func(w *world) {
		var r requests
		w.start(twoHops(), stream.ExactlyOnce, &r)
		p := w.probe()
		p.send(100, 400*ms)
		p.latencies()
		require.InDelta(w.t, 4, r[kmsg.DeleteRecords].Load(), 1, "one per 10 s")
	})
}

func TestEarlyCommitsResumeAfterABacklog(t *testing.T) {
	const commit = 40 * ms
	simulate(t, layout{commit: commit}, func(w *world) {
		b := w.startBacklog(3000, 0)
		b.latencies()
		w.sleep(time.Second)
		b.send(5, 730*ms)
		require.LessOrEqual(w.t, slices.Max(b.latencies()[3000:]), commit+5*ms)
	})
}

// Watermark records are due every 200 ms at most, whatever the commit interval.
func TestAllCommitsOfARepartitionStayWithinTheBudget(t *testing.T) {
	tier.Integration(t, "simulates three minutes")
	const period = 20 * time.Second
	for _, interval := range []time.Duration{commitInterval, time.Second} {
		for _, gap := range []time.Duration{23 * ms, 130 * ms, 310 * ms, 1100 * ms} {
			t.Run(interval.String()+","+gap.String(), func(t *testing.T) {
				simulate(t, layout{commit: 2 * ms}, func(w *world) {
					var r requests
					w.config = withInterval(interval)
					w.start(twoHops(), stream.ExactlyOnce, &r)
					p := w.probe()
					w.sleep(2 * credit)
					commits := func() int64 { return r[kmsg.EndTxn].Load() + r[kmsg.OffsetCommit].Load() }
					before := commits()
					p.send(int(period/gap), gap)
					require.LessOrEqual(w.t, commits()-before, int64((period+credit)/interval))
					p.latencies()
				})
			})
		}
	}
}
