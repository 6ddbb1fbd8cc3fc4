package restores

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/suite/restores/ledger"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

var windowed = []string{"hourly", "regional"}

func (w *world) changelog(store string) string { return w.app + "-" + store + "-changelog" }

func (w *world) changelogIDs() map[string]kadm.TopicID {
	admin := kadm.NewClient(kafkatest.NewClient(w.t, w.addrs)) // w.admin would answer from its cache
	topics, err := admin.ListTopics(w.t.Context(), w.changelog("balances"), w.changelog("hourly"), w.changelog("regional"))
	require.NoError(w.t, err)
	ids := map[string]kadm.TopicID{}
	for name, d := range topics {
		if d.Err == nil {
			ids[strings.TrimSuffix(strings.TrimPrefix(name, w.app+"-"), "-changelog")] = d.ID
		}
	}
	return ids
}

// restoreLeaving requires that a restore announces that it leaves the changelogs of exactly these stores in place, and does so.
func (w *world) restoreLeaving(o options, stores ...string) {
	w.t.Helper()
	before := w.changelogIDs()
	plan := w.restore(o)
	_, deleted, _ := strings.Cut(plan, "Topics to delete:")
	after := w.changelogIDs()
	for store, id := range before {
		stays := slices.Contains(stores, store)
		require.Equal(w.t, stays, after[store] == id, "the changelog of %s is in place", store)
		require.Equal(w.t, stays, regexp.MustCompile(`- `+store+` \(changelog\).*left in place`).MatchString(plan), store)
		require.Equal(w.t, !stays, strings.Contains(deleted, w.changelog(store)), store)
	}
}

// rebuiltStores runs the job, and returns the stores whose local state it discarded.
func (w *world) rebuiltStores() (stores []string) {
	discarded := regexp.MustCompile(`(?:rebuilding local state|local state is stale).*? store=(\w+)`)
	for _, match := range discarded.FindAllStringSubmatch(w.catchUpLogged(), -1) {
		stores = append(stores, match[1])
	}
	slices.Sort(stores)
	return slices.Compact(stores)
}

// openEmptyTransaction leaves what an instance does that is killed just before its first write. No end offset moves until the abort.
func (w *world) openEmptyTransaction(topic string) {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID = txn.ID(w.app, "killed-0")
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	killed := kafkatest.NewClient(w.t, w.addrs, kgo.TransactionalID(req.TransactionalID), kgo.TransactionTimeout(2*timeout))
	var err error
	req.ProducerID, req.ProducerEpoch, err = killed.ProducerID(w.t.Context())
	require.NoError(w.t, err)
	_, err = req.RequestWith(w.t.Context(), killed)
	require.NoError(w.t, err)
}

// ignorePurges keeps the rows of closed windows in their changelogs, and the log start offsets where they are.
func (w *world) ignorePurges() {
	w.fake.ControlKey(kmsg.DeleteRecords.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		w.fake.KeepControl()
		return r.ResponseKind(), nil, true
	})
}

// The changelogs that stay have rows of closed windows, which the savepoint lacks. An instance without local state reads them.
func migrateInPlace(w *world) {
	saved := w.take()
	w.release.Migrated = true
	w.restoreLeaving(options{Savepoint: saved}, windowed...)
	w.pay(3, 4)
	require.Equal(w.t, []string{"balances"}, w.rebuiltStores())
	w.dir = w.t.TempDir()
	w.pay(4, 5)
	w.finish()
}

func migrateInPlaceWithRecordsInFlight(w *world) {
	before := len(w.payments)
	w.pay(3, 4)
	w.crashWithRecordsInFlight(len(w.payments) - before) // also loses the local state
	saved := w.take()
	w.release.Migrated = true
	w.restoreLeaving(options{Savepoint: saved}, windowed...)
	w.pay(4, 5)
	w.finish()
}

// beforeMigration returns a world with a savepoint, whose next release migrates the balances.
func beforeMigration(t *testing.T, c cluster) (*world, options) {
	w, saved := young(t, c)
	w.release.Migrated = true
	return w, options{Savepoint: saved}
}

func TestDropLeavesOtherChangelogsInPlace(t *testing.T) {
	t.Parallel()
	w, saved := young(t, embedded(t))
	w.release.NoWindows = true
	w.restoreLeaving(options{Savepoint: saved, Drop: append([]string{"by-region"}, windowed...)}, "balances")
	w.pay(3, 4)
	require.Empty(t, w.rebuiltStores())
	w.finish()
}

func TestChangelogIsRewrittenUnlessARestartWouldDo(t *testing.T) {
	for name, prepare := range map[string]func(w *world, o *options) (inPlace []string){
		"nothing is converted": func(w *world, _ *options) []string {
			w.release.Migrated = false
			return nil
		},
		"the job ran on": func(w *world, o *options) []string {
			w.release.Migrated = false
			w.runBadRelease()
			w.release.Migrated, o.ReplayOutputs = true, true
			return nil
		},
		"the tasks are split": func(w *world, _ *options) []string {
			w.grow(6)
			return nil
		},
		"watermarks are lowered": func(w *world, o *options) []string {
			w.release.Migrated = false
			w.reach(hour(2))
			o.Savepoint, o.Watermark = w.take(), new(hour(1))
			w.release.Migrated = true
			return nil
		},
		"all windows have closed, so the stores are empty": func(w *world, o *options) []string {
			w.release.Migrated = false
			w.finish()
			o.Savepoint = w.take()
			w.release.Migrated = true
			return nil
		},
		"records were deleted": func(w *world, _ *options) []string {
			ends, err := w.admin.ListEndOffsets(w.t.Context(), w.changelog("hourly"))
			require.NoError(w.t, err)
			deleted, err := w.admin.DeleteRecords(w.t.Context(), ends.Offsets())
			require.NoError(w.t, errors.Join(err, deleted.Error()))
			w.dir = w.t.TempDir()
			return []string{"regional"}
		},
		"the changelog was deleted": func(w *world, _ *options) []string {
			_, err := w.admin.DeleteTopic(w.t.Context(), w.changelog("hourly"))
			require.NoError(w.t, err)
			return []string{"regional"}
		},
		"the source allows larger records": func(w *world, _ *options) []string {
			kafkatest.SetTopicConfigs(w.t, w.addrs, w.source(), map[string]string{"max.message.bytes": "8000000"})
			kafkatest.SetTopicConfigs(w.t, w.addrs, w.changelog("regional"), map[string]string{"max.message.bytes": "9000000"})
			return []string{"regional"}
		},
		"a killed instance left a transaction without records": func(w *world, _ *options) []string {
			w.openEmptyTransaction(w.changelog("hourly"))
			return nil
		},
		"a config is unsuitable": func(w *world, _ *options) []string {
			kafkatest.SetTopicConfigs(w.t, w.addrs, w.changelog("regional"), map[string]string{"delete.retention.ms": "1000"})
			return []string{"hourly"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, o := beforeMigration(t, embedded(t))
			inPlace := prepare(w, &o)
			w.restoreLeaving(o, inPlace...)
			w.pay(5, 6)
			w.finish()
		})
	}
}

// Closing windows moves neither an offset nor the end of a changelog, but removes rows from the local state. The brokers here do not
// purge, which would move the log start offset.
func TestWindowsThatClosedAfterTheSavepointAreRestored(t *testing.T) {
	for name, offsetsExpire := range map[string]bool{"with offsets": false, "without offsets": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, embedded(t))
			w.ignorePurges()
			w.release.NoRegions = true
			w.pay(0, 3)
			w.catchUp(w.release)
			w.accept()
			saved, atCut := w.take(), w.results.clone()
			w.finish()
			if offsetsExpire {
				w.loseOffsets()
			}
			w.release.Migrated, w.results = true, atCut
			w.restoreLeaving(options{Savepoint: saved, ReplayOutputs: true})
			w.finish()
		})
	}
}

// Only the offsets of its former input say which windows a store has closed. The task that it joins has a store and an input that
// stay as they are, and an earlier watermark.
func TestStoreThatMovesToAnotherInputDoesNotRepeatWindows(t *testing.T) {
	t.Parallel()
	w, moved := newWorld(t, embedded(t)), false
	w.ignorePurges()
	w.release.NoRegions, w.release.Second = true, true
	kafkatest.CreateTopic(t, w.addrs, w.release.SecondSource(), w.partitions, nil)
	w.other = func() *stream.Topology {
		top := stream.New("ledger")
		read := func(topic string) stream.Grouped[string, int64] {
			return top.Stream(stream.NewTopic(topic, serde.String, serde.Int64), stream.Watermarks(watermark.Bounded(0))).GroupByKey()
		}
		input := read(w.release.SecondSource())
		input.Count("counts").Queried()
		if moved {
			top.Dropped("balances")
		} else {
			input = read(w.source())
			input.Count("balances").Queried()
		}
		input.Windowed(window.Tumbling(time.Hour)).Count("hourly").Final().
			MapRecord(func(r stream.Record[string, int64]) string { return ledger.FormatSum(r.Window.Start(), r.Value) }).
			To(stream.NewTopic(w.release.Output+"-sums", serde.String, serde.String))
		return top
	}
	for h := range 2 {
		w.pay(h, h+1)
		w.catchUp(w.release)
	}
	saved := w.take()
	moved = true
	w.restore(options{Savepoint: saved})
	w.dir = t.TempDir()
	require.NoError(t, w.build(w.release, nil).RunUntilEnd(t.Context()))
	w.accept()
	require.Len(t, w.results.sums, len(w.payments)/2, "one result per account and hour")
}

func TestCrashedMigrationCanBeRepeated(t *testing.T) {
	t.Parallel()
	crashMigrationAt(t, embedded(t), restore.Points[:len(restore.Points)-1]...)
}

// Once the mark is set, the next attempt writes every topic.
func crashMigrationAt(t *testing.T, c cluster, points ...restore.Point) {
	for _, point := range points {
		w, o := beforeMigration(t, c)
		w.crashRestore(o, point)
		if w.control().Restoring == nil {
			w.restoreLeaving(o, windowed...)
		} else {
			w.restoreLeaving(o)
		}
		w.pay(3, 4)
		w.finish()
	}
}

// The restore that is overtaken continues after a third one has left the changelogs of the second in place.
func TestOvertakenRestoreSparesChangelogsInPlace(t *testing.T) {
	t.Parallel()
	w, saved := young(t, embedded(t))
	_, err := w.try(options{Savepoint: saved, Execute: true, Hook: at(restore.BeforeDelete, func() error {
		w.restoreLeaving(options{Savepoint: saved})
		next := w.take()
		w.release.Migrated = true
		w.restoreLeaving(options{Savepoint: next}, windowed...)
		return nil
	})})
	require.ErrorIs(t, err, restore.ErrSuperseded)
	w.dir = t.TempDir()
	w.pay(3, 4)
	w.finish()
}

func TestMigrationYieldsToInstanceThatRanAfterThePlan(t *testing.T) {
	t.Parallel()
	w, o := beforeMigration(t, embedded(t))
	old := w.release
	old.Migrated = false
	w.pay(3, 4)
	o.Execute, o.Hook = true, at(restore.AfterBackup, func() error {
		w.catchUp(old)
		return nil
	})
	_, err := w.try(o)
	require.ErrorContains(t, err, "have changed since the restore was planned")
	require.ErrorContains(t, err, "take a new savepoint")
	require.Nil(t, w.control().Restoring)

	w.release.Migrated = false
	saved := w.take()
	w.release.Migrated = true
	w.restoreLeaving(options{Savepoint: saved}, windowed...)
	w.finish()
}

func TestDamageToAChangelogInPlaceKeepsRestoreFromCommitting(t *testing.T) {
	for name, damage := range map[string]func(*world){
		"written": func(w *world) {
			kafkatest.Produce(w.t, w.addrs, &kgo.Record{Topic: w.changelog("hourly"), Key: []byte("foreign")})
		},
		"deleted": func(w *world) {
			_, err := w.admin.DeleteTopic(w.t.Context(), w.changelog("hourly"))
			require.NoError(w.t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, o := beforeMigration(t, embedded(t))
			_, err := w.try(options{Savepoint: o.Savepoint, Execute: true, Hook: at(restore.AfterDelete, func() error {
				damage(w)
				return nil
			})})
			require.ErrorContains(t, err, "was left in place, but")
			w.requireCannotStart()
			w.restoreLeaving(o)
			w.pay(3, 4)
			w.finish()
		})
	}
}
