package globaltable_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/globaltable"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// reader returns the prices table and a Reader with a short metadata check interval.
func (s *shop) reader() (*globaltable.Reader, *globaltable.Table) {
	top := stream.New("shop")
	top.Stream(s.sold).JoinGlobal(top.GlobalTable(s.prices), func(item string) string { return item }, func(_, price string) string {
		return price
	}).To(s.out)
	plan, err := hooks.PlanOf(top, "")
	require.NoError(s.t, err)
	db, err := store.Open(store.Options{Dir: "state", FS: vfs.NewMem()})
	require.NoError(s.t, err)
	table, err := globaltable.Open(db, plan.Globals[0], plan.Names, 0)
	require.NoError(s.t, err)
	r := &globaltable.Reader{
		Tables: []*globaltable.Table{table}, Options: []kgo.Opt{kgo.SeedBrokers(s.addrs...), kgo.MetadataMinAge(50 * time.Millisecond)},
		Ends:  client.OffsetLister{Client: kafkatest.NewClient(s.t, s.addrs)},
		Admin: kadm.NewClient(kafkatest.NewClient(s.t, s.addrs)), Log: slog.New(slog.DiscardHandler),
		OnWait: func(string) {}, Count: func(*globaltable.Table) {}, CheckInterval: 50 * time.Millisecond,
	}
	s.t.Cleanup(func() {
		r.Close()
		table.Close()
		require.NoError(s.t, db.Close())
	})
	return r, table
}

// New partitions are consumed, and a recreated topic is an error.
func TestTopicChanges(t *testing.T) {
	s := open(t, kafkatest.Fake(t).ListenAddrs(), "global-changes")
	s.price("apple", "1")
	r, table := s.reader()
	require.NoError(t, r.Load(t.Context()))
	require.EqualValues(t, 1, table.Rows())
	ended := make(chan error, 1)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	go func() { ended <- r.Follow(ctx) }()

	_, err := r.Admin.UpdatePartitions(t.Context(), 6, s.prices.Name)
	require.NoError(t, err)
	kafkatest.Produce(t, s.addrs, &kgo.Record{Topic: s.prices.Name, Partition: 5, Key: []byte("bread"), Value: []byte("2")})
	kafkatest.Eventually(t, timeout, func() error {
		if n := table.Rows(); n != 2 {
			return fmt.Errorf("%d rows", n)
		}
		return nil
	})

	_, err = r.Admin.DeleteTopic(t.Context(), s.prices.Name)
	require.NoError(t, err)
	kafkatest.CreateTopic(t, s.addrs, s.prices.Name, 4, nil)
	require.ErrorContains(t, <-ended, "topic global-changes-prices of a global table was deleted and recreated")
}

func TestRevokedReadStopsTheReader(t *testing.T) {
	cluster := kafkatest.Fake(t)
	s := open(t, cluster.ListenAddrs(), "global-revoked")
	s.price("apple", "1")
	r, table := s.reader()
	require.NoError(t, r.Load(t.Context()))
	revoked := cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: s.prices.Name, Err: kerr.TopicAuthorizationFailed, Count: -1})
	s.price("bread", "2")
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	require.ErrorIs(t, r.Follow(ctx), kerr.TopicAuthorizationFailed)

	revoked.Remove()
	require.NoError(t, r.Load(t.Context()))
	require.EqualValues(t, 2, table.Rows())
}

func TestBeginDiscardsUnusableState(t *testing.T) {
	s := open(t, kafkatest.Fake(t).ListenAddrs(), "global-useless")
	_, table := s.reader()
	now := time.Now().UnixMilli()
	topic := globaltable.Topic{ID: "a", Starts: []int64{0}, Ends: []int64{2}, DeleteRetention: time.Hour}
	begin := func(why string) {
		t.Helper()
		got, err := table.Begin(topic, now)
		require.NoError(t, err)
		if why == "" {
			require.Empty(t, got)
		} else {
			require.Contains(t, got, why)
		}
	}
	read := func() {
		t.Helper()
		for at := table.Next()[0]; at < topic.Ends[0]; at++ {
			rec := &kgo.Record{Offset: at, Key: []byte(fmt.Sprint(at)), Value: []byte("x")}
			require.NoError(t, table.Take(0, []*kgo.Record{rec}, topic.Ends[0]))
		}
		require.NoError(t, table.Flush(now))
		require.Zero(t, table.Lag())
	}
	begin("")
	read()
	require.EqualValues(t, 2, table.Rows())

	now += 2 * time.Hour.Milliseconds()
	begin("") // old, but there is nothing to read
	topic.Ends[0] = 3
	begin("the local state is 2h0m0s old, so tombstones may have expired")
	require.Zero(t, table.Rows())
	read()

	topic.Starts[0], topic.Ends[0] = 5, 6
	begin("records of partition 0 were deleted before they were read")
	read()
	topic.Ends[0] = 5
	begin("partition 0 has lost records")
	topic.ID = "b"
	begin("the topic was recreated")
}

func TestTableIsNotLoadedFromATopicThatHasDeletedRows(t *testing.T) {
	for remedy, policy := range map[string]string{"cleanup.policy=compact": "compact", "[compact,delete]": "compact,delete"} {
		s := open(t, kafkatest.Fake(t).ListenAddrs(), "global-expired")
		kafkatest.SetTopicConfigs(t, s.addrs, s.prices.Name, map[string]string{"cleanup.policy": "delete", "retention.ms": "604800000"})
		s.price("apple", "1")
		s.sell("apple")
		s.run()
		admin := kadm.NewClient(kafkatest.NewClient(t, s.addrs))
		ends, err := admin.ListEndOffsets(t.Context(), s.prices.Name)
		require.NoError(t, err)
		_, err = admin.DeleteRecords(t.Context(), ends.Offsets())
		require.NoError(t, err)
		s.sell("apple")
		s.run() // its local rows are complete
		require.Equal(t, []string{"apple=1", "apple=1"}, s.results())

		s.cfg.StateDir = t.TempDir()
		s.sell("apple")
		err = s.build().RunUntilEnd(t.Context())
		require.ErrorIs(t, err, stream.ErrRefused)
		require.ErrorContains(t, err, remedy)
		require.Empty(t, s.results())

		kafkatest.SetTopicConfigs(t, s.addrs, s.prices.Name, map[string]string{"cleanup.policy": policy})
		s.price("apple", "1")
		s.run()
		require.Equal(t, []string{"apple=1"}, s.results())
	}
}
