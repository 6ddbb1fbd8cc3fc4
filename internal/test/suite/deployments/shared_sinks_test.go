package deployments

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// sendToSinkAs writes the value 7 in a transaction, unless the ID is empty.
func (w *world) sendToSinkAs(transactionalID, key string) {
	if transactionalID == "" {
		w.send("out", 0, key+"=7")
		return
	}
	client := kafkatest.NewClient(w.t, w.addrs, kgo.TransactionalID(transactionalID), kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))
	require.NoError(w.t, client.BeginTransaction())
	require.NoError(w.t, client.ProduceSync(w.t.Context(), &kgo.Record{Topic: "out", Key: []byte(key), Value: []byte("7")}).FirstErr())
	require.NoError(w.t, client.EndTransaction(w.t.Context(), kgo.TryCommit))
}

func TestSharedSinkKeepsTheKeysOfOtherWriters(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.logLevel = slog.LevelDebug
		w.startPayments()
		w.send("in", 0, "moved=1", "taken=1")
		w.settle()
		for key, id := range map[string]string{"plain": "", "moved": "", "shop": "shop.a.0", "taken": "shop.a.1", "eu": app + ".eu.a.0"} {
			w.sendToSinkAs(id, key)
		}
		w.deploy(paymentsFrom(10).backfill("balances", 1))
		w.hasRows("out", "ann=10", "cy=30", "plain=7", "moved=7", "shop=7", "taken=7", "eu=7")
		require.Len(t, w.log.Lines("another application may have written them", "keys=3", "eu", "moved", "taken"), 1)
	})
}

func TestSharedSinkCountsTheKeysOfAnEarlierGuarantee(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.guarantee = stream.AtLeastOnce
		w.send("in", 0, "ann=10", "bob=2")
		w.start(paymentsFrom(0))
		w.settle()
		w.stop()
		w.guarantee = stream.ExactlyOnce
		w.start(paymentsFrom(0))
		w.send("in", 1, "cy=3")
		w.settle()
		w.deploy(paymentsFrom(10).backfill("balances", 1))
		require.Len(t, w.log.Lines("write tombstones for them", "keys=1", `first="[***] [the log level debug`), 1)
	})
}

func TestSharedSinkWithUnknownProducersLosesOnlyKeysOfTheDeployedTable(t *testing.T) {
	simulateForm(t, byCommand, func(t *testing.T, w *world) {
		w.startPayments()
		w.sendToSinkAs("shop.a.0", "zoe")
		w.cluster.ControlKey(kmsg.ListTransactions.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
			w.cluster.KeepControl()
			return r.ResponseKind(), nil, true // all IDs have expired
		})
		w.deploy(paymentsFrom(10).backfill("balances", 1))
		w.hasRows("out", "ann=10", "cy=30", "zoe=7")
	})
}

func TestSharedSinkLosesTheKeysOfARolledBackRelease(t *testing.T) {
	simulateForm(t, byCommand, func(t *testing.T, w *world) {
		w.send("in", 0, "ann=10", "bob=2")
		w.sendToSinkAs("", "zoe")
		w.start(paymentsFrom(10))
		w.settle()
		id := w.deploy(paymentsFrom(0).backfill("balances", 1))
		w.send("in", 1, "cy=3")
		w.hasRows("out", "ann=10", "bob=2", "cy=3", "zoe=7")
		w.deployWith(paymentsFrom(10), deploy.Options{Rollback: id, ReplayOutputs: true})
		w.hasRows("out", "ann=10", "zoe=7")
	})
}

func TestSharedSinkLosesTheKeysOfAnEarlierSideRun(t *testing.T) {
	simulateForm(t, byCommand, func(t *testing.T, w *world) {
		w.send("in", 0, "ann=10", "bob=2")
		counts := release(func(top *stream.Topology) {
			top.Stream(topic("in")).GroupByKey().Count("payments").Updates().To(topic("failed"))
		})
		w.start(counts)
		w.settle()
		w.deploy(counts.and(paymentsFrom(0)).backfill("balances", 1))
		w.hasRows("out", "ann=10", "bob=2")
		w.sendToSinkAs(app+"-fill-rates.a.0", "zoe")
		w.deploy(counts.and(paymentsFrom(10)).backfill("balances", 2))
		w.hasRows("out", "ann=10", "zoe=7")
	})
}

func TestSharedSinkIsCorrectedWithoutRead(t *testing.T) {
	simulateForm(t, byCommand, func(t *testing.T, w *world) {
		w.startPayments()
		w.sendToSinkAs("", "zoe")
		grant := w.denyTopic(kmsg.Fetch, "out")
		w.deploy(paymentsFrom(10).backfill("balances", 1))
		grant()
		w.hasRows("out", "ann=10", "cy=30", "zoe=7")
		require.Contains(t, w.log.String(), "the backfill cannot read a sink topic")
		for _, r := range w.read("out") {
			require.Equal(t, morning, r.Timestamp.UTC(), "the correction of %s moves event time", r.Key)
		}
	})
}

// denyTopic rejects one kind of request for a topic, as the brokers do without its ACL.
func (w *world) denyTopic(request kmsg.Key, topic string) (grant func()) {
	return w.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{request}, Topic: topic, Err: kerr.TopicAuthorizationFailed, Count: -1}).Remove
}
