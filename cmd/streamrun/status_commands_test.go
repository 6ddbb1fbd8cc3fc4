package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

// TestAppTranscript covers the commands that inspect and reset an application. It uses a dedicated broker, so that txn
// list does not show the transactions of other tests.
func TestAppTranscript(t *testing.T) {
	t.Parallel()
	addrs := kafkatest.Start(t).Addrs()
	kafkatest.CreateTopic(t, addrs, "lines", 2, nil)
	kafkatest.CreateTopic(t, addrs, "counts", 1, nil)
	kafkatest.CreateTopic(t, addrs, "wordcount-mine-changelog", 1, nil) // named like an internal topic, but is not one
	kafkatest.Produce(t, addrs, &kgo.Record{
		Topic: "lines", Value: []byte("the quick the lazy"), Timestamp: time.UnixMilli(1_700_000_000_000),
	})
	client := kafkatest.NewClient(t, addrs, kgo.TransactionalID("left-open"), kgo.TransactionTimeout(5*time.Minute))
	require.NoError(t, client.BeginTransaction())
	require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "counts", Value: []byte("x")}).FirstErr())
	job, err := streamruntest.Words()
	require.NoError(t, err)
	streamruntest.Transcript(t, "app.txt", map[string]string{"BROKERS": strings.Join(addrs, ","), "NOBODY": kafkatest.ReservedAddress(t)}, job)
}

func TestStatusExplainsReleaseThatNeverStarted(t *testing.T) {
	t.Parallel()
	addrs := kafkatest.Fake(t).ListenAddrs()
	log := inventory.Log{Topic: inventory.TopicOf("shop"), Options: []kgo.Opt{kgo.SeedBrokers(addrs...)}}
	kafkatest.CreateTopic(t, addrs, log.Topic, 1, nil)
	kafkatest.CreateTopic(t, addrs, "orders", 1, nil)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	require.NoError(t, kadm.NewClient(kafkatest.NewClient(t, addrs)).CommitAllOffsets(t.Context(), "shop", offsets))
	_, _, err := log.Update(t.Context(), func(inv *inventory.Inventory) (*inventory.Inventory, error) {
		next := inv.Match(nil)
		next.Replaced, next.Deployed = []string{"old"}, &inventory.Deployment{ID: "first", Release: "new", Undoes: "other", Backup: "s3://b/p/id"}
		return next, nil
	})
	require.NoError(t, err)
	var out strings.Builder
	require.Equal(t, 1, run(t.Context(), []string{"status", "shop", "--brokers", addrs[0]}, &out, &out))
	require.Contains(t, out.String(), "its release new has not started")
	require.Contains(t, out.String(), "rollback=first")
	require.Regexp(t, `(?m)^rollback .*"streamrun deploy JOB s3://b/p --rollback first"`, out.String())
}
