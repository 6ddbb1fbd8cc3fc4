package standby

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/changelog"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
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
	return fixtureOf(t, &graph.Node{Name: "counts", Store: &store.Descriptor{Name: "counts", Kind: "key-value"}}, checkpoint.NoMeta)
}

// fixtureOf replicates a store whose active task has committed the given metadata.
func fixtureOf(t *testing.T, node *graph.Node, committed checkpoint.Meta) *fixture {
	s := &fixture{t: t, addrs: kafkatest.Fake(t).ListenAddrs()}
	kafkatest.CreateTopic(t, s.addrs, changelogTopic, 1, nil)
	plan := &graph.Plan{App: "app", Subs: []*graph.Sub{{Stores: []*graph.Node{node}}}}
	cl := kafkatest.NewClient(t, s.addrs)
	admin := kadm.NewClient(cl)
	topics := client.NewCatalog(admin)
	require.NoError(t, topics.Load(t.Context(), changelogTopic))
	quiet := slog.New(slog.DiscardHandler)
	db, err := store.Open(store.Options{Dir: "state", FS: vfs.NewMem(), Logger: quiet})
	require.NoError(t, err)
	s.Manager = New(Config{
		Plan: plan, DB: db, Topics: topics, Admin: admin, Log: quiet, Standbys: 1, Zone: "a",
		Restorer: &changelog.Restorer{
			Options: []kgo.Opt{kgo.SeedBrokers(s.addrs...), client.Pools(1 << 20)}, Client: cl, Log: quiet, Now: time.Now,
			Progress: &changelog.Progress{}, BulkBytes: 1 << 20,
		},
		Runs: func(assignor.Task) bool { return false }, Busy: func() bool { return false }, Rejoin: func() { s.rejoins.Add(1) },
		Committed: func(context.Context, []assignor.Task) (map[assignor.Task][]checkpoint.Offset, error) {
			return map[assignor.Task][]checkpoint.Offset{first: {{Meta: committed}}}, nil
		},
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

// windowFixture returns a ready replica of ten windows of 10 ms.
func windowFixture(t *testing.T, grace time.Duration, committed checkpoint.Meta) *fixture {
	s := fixtureOf(t, &graph.Node{
		Name: "counts", Op: graph.OpCount, Store: &store.Descriptor{Name: "counts", Kind: "window", Window: "10ms"}, Grace: grace.Milliseconds(),
		Rows: graph.RowAccess{Keys: graph.WindowKeys, Fixed: windowdef.Tumbling(10 * time.Millisecond).Grace(grace)},
	}, committed)
	var rows []*kgo.Record
	for i := range uint64(10) {
		rows = append(rows, &kgo.Record{Topic: changelogTopic, Key: binary.BigEndian.AppendUint64(nil, 1<<63+10*i), Value: []byte("row")})
	}
	kafkatest.Produce(t, s.addrs, rows...)
	s.Follow("w", []assignor.Task{first}, nil)
	s.awaitReady(first)
	return s
}

// The active task has a grace period of 20 ms, and has closed three windows at watermark 59.
func TestReplicaDropsOnlyWhatTheActiveTaskHasClosed(t *testing.T) {
	frontiers := []checkpoint.Frontier{{Store: flow.StoreHash("counts"), Closed: 39, Target: 45}}
	for name, c := range map[string]struct {
		grace     time.Duration
		frontiers []checkpoint.Frontier
		rows      int
	}{
		"same grace period":    {20 * time.Millisecond, frontiers, 7},
		"shorter grace period": {0, frontiers, 7},
		"longer grace period":  {time.Hour, frontiers, 7},
		"no frontier":          {0, nil, 10},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := windowFixture(t, c.grace, checkpoint.Meta{Task: 65, Fired: 59, Frontiers: c.frontiers})
			s.cleanUpAll(t.Context())
			require.Contains(t, s.Report().Ready, first)
			require.Equal(t, c.rows, s.rows())
			require.Zero(t, s.rejoins.Load(), "a standby replica triggers no rebalance")
		})
	}
}

func TestLaggingReplicaUsesTheCommitThatItHasReached(t *testing.T) {
	s := newFixture(t)
	s.Follow("w", []assignor.Task{first}, nil)
	s.awaitReady(first)
	reached := func(end int64) *activeCommit {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.reachedCommit(s.replicas[first], &activeCommit{ends: kadm.ListedOffsets{changelogTopic: {0: {Offset: end}}}})
	}
	require.Nil(t, reached(10))
	s.write(0, 10)
	kafkatest.Eventually(t, time.Minute, func() error {
		if c := reached(20); c == nil || c.ends[changelogTopic][0].Offset != 10 {
			return fmt.Errorf("reached %v", c)
		}
		return nil
	})
	require.Nil(t, reached(30))
}

func TestTakeoverFindsNoStaleDeadline(t *testing.T) {
	s := newFixture(t)
	lease := func(ttl int64) changelog.Store {
		n := &graph.Node{Name: "counts", Store: &store.Descriptor{Name: "counts", Kind: "key-value", TTL: ttl}}
		part, err := s.cfg.DB.Lease(*n.Store, 0)
		require.NoError(t, err)
		return changelog.StoreOf(s.cfg.Plan, s.cfg.Topics, n, part)
	}
	replay := func(replica changelog.Store, row []byte) (deadline int64) {
		defer replica.Part.Release()
		kafkatest.Produce(t, s.addrs, &kgo.Record{Topic: changelogTopic, Key: []byte("id"), Value: row})
		require.NoError(t, s.cfg.Restorer.Restore(t.Context(), []changelog.Store{replica}))
		rows, err := store.OpenKeyValue(replica.Part, nil, serde.String)
		require.NoError(t, err)
		return rows.NextDue(store.Expiry)
	}
	require.EqualValues(t, 10, replay(lease(10), []byte{1, 0, 0}))
	// Under a longer TTL, the tombstone does not find the row's index entry.
	require.EqualValues(t, math.MaxInt64, replay(lease(100), nil))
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
