package restores

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/storage/savepoint"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

type options = restore.Options

// runbooks holds the scenarios. Each starts with an aged application.
var runbooks = map[string]func(*world){
	"rollback":          rollBack,
	"records_in_flight": splitWithRecordsInFlight,
	"split":             split,
	"merge":             merge,
	"keep_task_count":   keepTaskCount,
	"expired_offsets":   recoverExpiredOffsets,
	"rewritten_offsets": recoverRewrittenOffsets,
	"fork":              fork,
	"migration":         migrate,
	"in_place":          migrateInPlace,
	"in_place_backlog":  migrateInPlaceWithRecordsInFlight,
	"poisoned":          capPoisonedWatermark,
}

func TestRunbooksEmbedded(t *testing.T) {
	for name, runbook := range runbooks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			follow(newWorld(t, embedded(t)), runbook)
		})
	}
}

// The tests on Kafka are not parallel with each other, which limits the number of jobs that compete for a broker.
func TestRunbooksKafka(t *testing.T) {
	c := cluster{addrs: kafkatest.Start(t, kafkatest.QuickCleaner()).Addrs()}
	for name, runbook := range runbooks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			follow(newWorld(t, c), runbook)
		})
	}
	t.Run("expired_tombstone", func(t *testing.T) {
		t.Parallel()
		resetAfterExpiredTombstone(t, c)
	})
	// The second cluster runs Kafka 3, so this is also the restore under the original transaction protocol on a real broker.
	t.Run("move", func(t *testing.T) {
		t.Parallel()
		to := cluster{addrs: kafkatest.Start(t, kafkatest.Version("3.9.2")).Addrs()}
		follow(newWorld(t, c), func(w *world) { moveWithNewTopics(w, to) })
		follow(newWorld(t, c), func(w *world) { moveWithCopiedTopics(w, to) })
	})
}

func follow(w *world, runbook func(*world)) {
	w.age()
	runbook(w)
}

func TestRollbackUnderOriginalTransactionProtocol(t *testing.T) {
	t.Parallel()
	follow(newWorld(t, embedded(t, kfake.MaxVersions(kversion.V3_9_0()))), rollBack)
}

func TestMoveEmbedded(t *testing.T) {
	t.Parallel()
	follow(newWorld(t, embedded(t)), func(w *world) { moveWithNewTopics(w, embedded(t)) })
	follow(newWorld(t, embedded(t)), func(w *world) { moveWithCopiedTopics(w, embedded(t)) })
}

func rollBack(w *world) {
	ended, stop := w.start(w.release) // the savepoint is taken of a running job
	w.awaitNoLag(w.release, ended)
	saved := w.take()
	require.NoError(w.t, stop())
	w.evict()
	opened, err := savepoint.Open(w.t.Context(), saved)
	require.NoError(w.t, err)
	w.acceptIf(func(r *kgo.Record) bool {
		sink, _ := opened.Manifest.Topic(r.Topic)
		return r.Offset < sink.Ends[r.Partition]
	})
	w.runBadRelease()

	before := w.fingerprint()
	plan, err := w.try(options{Savepoint: saved, ReplayOutputs: true})
	require.NoError(w.t, err)
	require.Contains(w.t, plan, "will receive all later results again")
	require.NotContains(w.t, plan, "Idempotency keys", "the job makes no calls")
	require.Equal(w.t, before, w.fingerprint(), "a dry run must change nothing")
	w.refused(options{Savepoint: saved}, "--replay-outputs")

	w.restore(options{Savepoint: saved, ReplayOutputs: true})
	w.refused(options{Savepoint: saved, ReplayOutputs: true}, "--again")
	w.pay(5, 6)
	w.finish()
}

func split(w *world) {
	saved := w.take()
	w.grow(6)
	w.restore(options{Savepoint: saved})
	w.pay(3, 5)
	w.finish()
}

func splitWithRecordsInFlight(w *world) {
	before := len(w.payments)
	w.pay(3, 4)
	w.crashWithRecordsInFlight(len(w.payments) - before)
	saved := w.take()
	opened, err := savepoint.Open(w.t.Context(), saved)
	require.NoError(w.t, err)
	require.False(w.t, opened.Manifest.Drained)
	w.grow(6)
	w.restore(options{Savepoint: saved})
	w.pay(4, 5)
	w.finish()
}

// In merge, one task is three hours ahead of the others. It has closed windows that they still hold open.
func merge(w *world) {
	w.pay(3, 6, func(account string) bool { return w.partitionOf(account) == 0 })
	w.catchUp(w.release)
	saved := w.take()
	w.grow(4)
	w.refused(options{Savepoint: saved}, "--accept-skew")
	w.restore(options{Savepoint: saved, AcceptSkew: true})
	w.pay(6, 7)
	w.finish()
}

// In keepTaskCount, producers never stop, so the old partitions hold unread records.
func keepTaskCount(w *world) {
	w.pay(3, 4)
	w.grow(5)
	w.pay(4, 5)
	saved := w.take()
	w.refused(options{Savepoint: saved, AcceptSkew: true}, "belongs in another partition", "Partitions(3)")
	w.release.KeepTasks = 3
	w.restore(options{Savepoint: saved})
	w.finish()
}

func (w *world) offsetsFile(lines ...string) string {
	path := filepath.Join(w.t.TempDir(), "offsets.csv")
	require.NoError(w.t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

// loseOffsets deletes the group, as the brokers do when its offsets expire. It returns the lines that an operator would supply.
func (w *world) loseOffsets() (sources, repartitions []string) {
	for _, o := range kafkatest.CommittedOffsets(w.t, w.addrs, w.app).Sorted() {
		if o.Topic == w.source() {
			sources = append(sources, fmt.Sprintf("%s,%d,%d", o.Topic, o.Partition, o.At))
		} else {
			repartitions = append(repartitions, fmt.Sprintf("%s,%d,end", o.Topic, o.Partition))
		}
	}
	deleted, err := w.admin.DeleteGroup(w.t.Context(), w.app)
	require.NoError(w.t, errors.Join(err, deleted.Err))
	return sources, repartitions
}

func recoverExpiredOffsets(w *world) {
	w.reach(hour(2))
	sources, repartitions := w.loseOffsets()
	w.pay(3, 5)
	saved, reached := w.takeWith(take.Options{NoOffsets: true}), hour(2)
	w.refused(options{Savepoint: saved}, "--sources FILE", "--watermark")
	w.restore(options{Savepoint: saved, Sources: w.offsetsFile(append(sources, repartitions...)...), Watermark: &reached})
	w.finish()
}

// Kafka's own tool commits offsets without metadata, which erases the watermarks.
func recoverRewrittenOffsets(w *world) {
	w.reach(hour(2))
	rewritten := kadm.Offsets{}
	kafkatest.CommittedOffsets(w.t, w.addrs, w.app).Each(func(o kadm.Offset) { rewritten.AddOffset(o.Topic, o.Partition, o.At, -1) })
	require.NoError(w.t, w.admin.CommitAllOffsets(w.t.Context(), w.app, rewritten))
	w.pay(3, 5)
	saved, reached := w.take(), hour(2)
	w.refused(options{Savepoint: saved}, "--watermark")
	w.restore(options{Savepoint: saved, Watermark: &reached})
	w.finish()
}

func fork(w *world) {
	saved := w.take()
	w.pay(3, 5)
	forked := *w
	forked.app, forked.results = "fork-of-"+w.app, w.results.clone()
	forked.refused(options{Savepoint: saved}, "would both write")
	forked.release.Output = forked.app
	forked.createSinks()
	before := w.fingerprint()
	forked.restore(options{Savepoint: saved})
	forked.finish()
	require.Equal(w.t, before, w.fingerprint(), "a fork must not touch the original")
	w.finish()
}

func migrate(w *world) {
	saved := w.take()
	w.release.Migrated = true
	w.restore(options{Savepoint: saved})
	w.pay(3, 4)
	w.catchUp(w.release)
	w.restore(options{Savepoint: w.take()}) // must not migrate a second time
	w.pay(4, 5)
	w.finish()
}

// A payment that is weeks ahead closes the windows of its task. After the cap, later payments are no longer dropped as late.
func capPoisonedWatermark(w *world) {
	w.payments = append(w.payments, payment{"account-0", 7, hour(500)})
	w.produce(w.payments[len(w.payments)-1:])
	w.catchUp(w.release)
	limit := hour(3)
	require.Contains(w.t, w.restore(options{Savepoint: w.take(), Watermark: &limit, AcceptSkew: true}), "Watermarks go back")
	w.pay(3, 5)
	w.finish()
}

func moveWithNewTopics(w *world, to cluster) {
	saved := w.take()
	w.moveTo(to)
	w.pay(3, 5)
	w.refused(options{Savepoint: saved}, "--sources start")
	w.restore(options{Savepoint: saved, Sources: restore.SourcesAtStart})
	w.finish()
}

// In moveWithCopiedTopics, the new topic also holds the last processed records, at other offsets.
func moveWithCopiedTopics(w *world, to cluster) {
	before := len(w.payments)
	w.pay(3, 4)
	w.catchUp(w.release)
	w.accept()
	saved := w.take()
	w.moveTo(to)
	w.produce(w.payments[before:])
	var right, wrong []string
	for p, records := range kafkatest.ReadAll(w.t, w.addrs, w.source(), kgo.ReadCommitted()) {
		right = append(right, fmt.Sprintf("%s,%d,%d", w.source(), p, len(records)))
		wrong = append(wrong, fmt.Sprintf("%s,%d,%d", w.source(), p, len(records)-1))
	}
	w.pay(4, 5)
	w.refused(options{Savepoint: saved, Sources: w.offsetsFile(wrong...)}, "is not the last one that the application processed")
	w.restore(options{Savepoint: saved, Sources: w.offsetsFile(right...)})
	w.finish()
}
