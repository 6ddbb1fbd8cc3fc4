package standby

import (
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/changelog"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/state"
)

const changelogTopic = "app-counts-changelog"

var first = assignor.Task{}

// fixture is a running Manager for the changelog of one store.
type fixture struct {
	*Manager
	t       *testing.T
	addrs   []string
	rejoins atomic.Int64 // rebalances triggered
}

func newFixture(t *testing.T) *fixture {
	s := &fixture{t: t, addrs: kafkatest.Fake(t).ListenAddrs()}
	kafkatest.CreateTopic(t, s.addrs, changelogTopic, 1, nil)
	store := &graph.Node{Name: "counts", Store: &state.Descriptor{Name: "counts", Kind: "key-value"}}
	plan := &graph.Plan{App: "app", Subs: []*graph.Sub{{Stores: []*graph.Node{store}}}}
	cl := kafkatest.NewClient(t, s.addrs)
	admin := kadm.NewClient(cl)
	topics := client.NewCatalog(admin)
	require.NoError(t, topics.Load(t.Context(), changelogTopic))
	quiet := slog.New(slog.DiscardHandler)
	db, err := state.Open(state.Options{Dir: "state", FS: vfs.NewMem(), Logger: quiet})
	require.NoError(t, err)
	s.Manager = New(Config{
		Plan: plan, DB: db, Topics: topics, Admin: admin, Log: quiet, Standbys: 1, Zone: "a",
		Restorer: &changelog.Restorer{
			Options: []kgo.Opt{kgo.SeedBrokers(s.addrs...), client.Pools(1 << 20)}, Client: cl, Log: quiet, Now: time.Now,
			Progress: &changelog.Progress{}, BulkBytes: 1 << 20,
		},
		Runs: func(assignor.Task) bool { return false }, Busy: func() bool { return false }, Rejoin: func() { s.rejoins.Add(1) },
	})
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	apptest.Start(t, s.Run)
	return s
}

func (s *fixture) write(from, to int) {
	var recs []*kgo.Record
	for i := range to - from {
		recs = append(recs, &kgo.Record{Topic: changelogTopic, Key: fmt.Append(nil, from+i), Value: []byte("row")})
	}
	kafkatest.Produce(s.t, s.addrs, recs...)
}

func (s *fixture) awaitReady(t assignor.Task) {
	s.t.Helper()
	kafkatest.Eventually(s.t, time.Minute, func() error {
		if ready := s.Report().Ready; !slices.Contains(ready, t) {
			return fmt.Errorf("ready replicas: %v", ready)
		}
		return nil
	})
}

// rows takes the first task over, as its worker would, and returns how many rows are there.
func (s *fixture) rows() (n int) {
	s.t.Helper()
	s.Follow("w", nil, nil)
	s.Yield(first)
	part, err := s.cfg.DB.Lease(*s.cfg.Plan.Subs[0].Stores[0].Store, 0)
	require.NoError(s.t, err, "the replica is still leased after Yield")
	defer part.Release()
	require.NoError(s.t, part.Rows(func([]byte, []byte) error { n++; return nil }))
	return n
}

// A warm-up replica also triggers a rebalance once it is ready.
func TestReplicaAppliesOnlyCommittedRecords(t *testing.T) {
	s := newFixture(t)
	s.write(0, 100)
	s.Follow("w", []assignor.Task{first}, []assignor.Task{first})
	s.awaitReady(first)
	kafkatest.Eventually(t, time.Minute, func() error {
		if s.rejoins.Load() == 0 {
			return fmt.Errorf("no rebalance was triggered")
		}
		return nil
	})
	aborted := kafkatest.NewClient(t, s.addrs, kgo.TransactionalID("other"))
	require.NoError(t, aborted.BeginTransaction())
	row := &kgo.Record{Topic: changelogTopic, Key: []byte("aborted"), Value: []byte("row")}
	require.NoError(t, aborted.ProduceSync(t.Context(), row).FirstErr())
	require.NoError(t, aborted.EndTransaction(t.Context(), kgo.TryAbort))
	s.write(100, 150)
	kafkatest.Eventually(t, time.Minute, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		behind, err := s.follower.Lag(client.TopicPartition{Topic: changelogTopic}, 152, time.Now()) // with the aborted record, and its marker
		if err == nil && behind > 0 {
			err = fmt.Errorf("replica lag is %d", behind)
		}
		return err
	})
	require.Equal(t, 150, s.rows())
}

// Purged rows have no tombstones, so only a rebuild removes them from the replica.
func TestReplicaIsRebuiltAfterChangelogPurge(t *testing.T) {
	s := newFixture(t)
	s.write(0, acceptableLag+100)
	s.Follow("w", []assignor.Task{first}, nil)
	s.awaitReady(first)
	before := kadm.Offsets{}
	before.AddOffset(changelogTopic, 0, acceptableLag+50, -1)
	_, err := s.cfg.Admin.DeleteRecords(t.Context(), before)
	require.NoError(t, err)
	s.checkLag(t.Context())
	s.awaitReady(first)
	require.Equal(t, 50, s.rows())
	require.Zero(t, s.rejoins.Load(), "a standby replica triggers no rebalance")
}

func TestFailingReplicaDoesNotBlockOthers(t *testing.T) {
	s := newFixture(t)
	s.write(0, 10)
	none := assignor.Task{Partition: 7}
	s.Follow("w", []assignor.Task{none, first}, []assignor.Task{none, first})
	s.awaitReady(first)
	require.NotContains(t, s.Report().Ready, none)
	require.Equal(t, 10, s.rows())
}
