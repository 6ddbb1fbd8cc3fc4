package upgrade

import (
	"io"
	"log/slog"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/suite/upgrade/job"
	"github.com/weirstream/weir/stream"
)

// This version must resume from the topics of earlier Weir versions, with or without their state directory, and match
// an uninterrupted run. Afterwards the inventory describes all internal topics.
func TestEarlierVersions(t *testing.T) {
	t.Run("numbers", func(t *testing.T) { testUpgrade(t, "numbers", 20) })
	t.Run("payments", func(t *testing.T) { testUpgrade(t, "payments", 28) })
}

// TestEarlierVersions shows that this version reads both repartition formats only if the fixtures have unprocessed records of both.
func TestFixturesHaveUnprocessedRepartitionRecords(t *testing.T) {
	for variant, header := range map[string]string{"format1": flow.CarriedHeader, "unprocessed": flow.StampedHeader} {
		_, addrs := openFixture(t, "testdata/610407de-"+variant+"-numbers.tar.gz")
		const topic = "formats-by-digit-repartition"
		committed := kafkatest.CommittedOffsets(t, addrs, job.App)[topic]
		for p, records := range kafkatest.ReadAll(t, addrs, topic, kgo.ReadCommitted()) {
			at := committed[int32(p)]
			meta, err := checkpoint.DecodeMeta(at.Metadata)
			require.NoError(t, err)
			require.Positive(t, at.At)
			require.Equal(t, header == flow.StampedHeader, meta.Order != "", variant)
			unprocessed := map[string]bool{}
			for _, r := range records {
				if r.Offset >= at.At {
					unprocessed[r.Headers[0].Key] = true
				}
			}
			require.Equal(t, map[string]bool{header: true, flow.ControlHeader: true}, unprocessed, variant)
		}
	}
}

// forFixtures runs a subtest for each version's archive of a kind.
func forFixtures(t *testing.T, kind string, test func(t *testing.T, file string)) {
	files, err := filepath.Glob("testdata/*-" + kind + ".tar.gz")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), "-"+kind+".tar.gz"), func(t *testing.T) { test(t, file) })
	}
}

func TestSavepointsOfEarlierVersions(t *testing.T) {
	forFixtures(t, "savepoint", continueFromSavepoint)
}

func continueFromSavepoint(t *testing.T, file string) {
	j := job.Jobs["payments"]
	dir, addrs := openFixture(t, file)
	saved, err := filepath.Glob(filepath.Join(dir, "savepoints", "*"))
	require.NoError(t, err)
	require.Len(t, saved, 1)
	restorer, before := commandJob(t, addrs, j.Topology(), io.Discard), inventoryOf(t, addrs, job.App)
	require.NoError(t, restore.Run(t.Context(), restorer, restore.Options{Savepoint: saved[0], Execute: true}))
	for name, topic := range inventoryOf(t, addrs, job.App).Topics {
		require.NotEqual(t, before.Topics[name].ID, topic.ID, "%s was not written from the savepoint", name)
	}

	produce(t, addrs, j.Input(job.Half, job.All))
	_, err = run(t, addrs, j.Topology(), t.TempDir())
	require.NoError(t, err)
	require.Equal(t, uninterruptedResults(t, j), results(t, addrs))
}

// The first version has no inventory, which must not make its application look like one that has no past to fill.
func TestBackfillWithoutAnInventoryIsRefused(t *testing.T) {
	_, addrs := openFixture(t, "testdata/877448d-numbers.tar.gz")
	top := job.Jobs["numbers"].Topology()
	top.Backfill("tumbling", 1)
	_, err := deploy.Run(t.Context(), commandJob(t, addrs, top, io.Discard), deploy.Options{Dest: t.TempDir()})
	require.ErrorContains(t, err, inventory.AdoptRemedy)
}

func commandJob(t *testing.T, addrs []string, top *stream.Topology, out io.Writer) *command.Job {
	app, err := top.Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	j := hooks.JobOf(app)
	j.Out, j.Progress = out, io.Discard
	return j
}

// openFixture unpacks an archive that the command fill has written, and starts its broker.
func openFixture(t *testing.T, file string) (dir string, addrs []string) {
	dir = t.TempDir()
	output, err := exec.Command("tar", "-xzf", file, "-C", dir).CombinedOutput()
	require.NoError(t, err, string(output))
	return dir, kafkatest.Fake(t, kfake.DataDir(filepath.Join(dir, "broker"))).ListenAddrs()
}

// newBroker starts an embedded broker with the job's topics.
func newBroker(t *testing.T, j job.Job) []string {
	addrs := kafkatest.Fake(t).ListenAddrs()
	for _, topic := range j.Topics {
		kafkatest.CreateTopic(t, addrs, topic, job.Partitions, nil)
	}
	return addrs
}

func uninterruptedResults(t *testing.T, j job.Job) map[string][]string {
	fresh := newBroker(t, j)
	produce(t, fresh, j.Input(0, job.All))
	_, err := run(t, fresh, j.Topology(), t.TempDir())
	require.NoError(t, err)
	return results(t, fresh)
}

func testUpgrade(t *testing.T, name string, internalTopics int) {
	j := job.Jobs[name]
	want := uninterruptedResults(t, j)

	forFixtures(t, name, func(t *testing.T, file string) {
		for _, has := range []string{"with", "without"} {
			t.Run(has+" its state directory", func(t *testing.T) {
				dir, addrs := openFixture(t, file)
				produce(t, addrs, j.Input(job.Half, job.All))
				plan, err := changeplan.Compare(t.Context(), commandJob(t, addrs, j.Topology(), io.Discard), "")
				require.NoError(t, err)
				require.Empty(t, plan.Exclusive, "an unchanged job could not roll")
				state := filepath.Join(dir, "state")
				if has == "without" {
					state = t.TempDir()
				}
				log, err := run(t, addrs, j.Topology(), state)
				require.NoError(t, err)
				require.NotContains(t, log, "level=WARN msg=\"local state", "the state directory was not reused")
				got := results(t, addrs)
				for _, key := range slices.Sorted(maps.Keys(want)) {
					require.Equal(t, want[key], got[key], key)
				}
				require.Len(t, got, len(want))
				inv := inventoryOf(t, addrs, job.App)
				require.Len(t, inv.Topics, internalTopics)
				require.Equal(t, "tumbling 20s", inv.Topics["formats-tumbling-changelog"].Window)
			})
		}
	})
}

// results returns the last value of each key, or all values for operators such as joins that emit independent results.
func results(t *testing.T, addrs []string) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	for _, partition := range kafkatest.ReadAll(t, addrs, "results", kgo.ReadCommitted()) {
		for _, r := range partition {
			store, _, _ := strings.Cut(string(r.Key), "/")
			isFinal := strings.Count(string(r.Key), "/") == 2 // a duplicate window result must be detected
			if !isFinal && !slices.Contains([]string{"join", "as-of", "once", "process", "global", "newest", "forever"}, store) {
				all[string(r.Key)] = nil
			}
			if r.Value != nil {
				all[string(r.Key)] = append(all[string(r.Key)], string(r.Value))
			}
		}
	}
	maps.DeleteFunc(all, func(_ string, values []string) bool { return len(values) == 0 })
	for _, values := range all {
		slices.Sort(values)
	}
	return all
}

func inventoryOf(t *testing.T, addrs []string, app string) *inventory.Inventory {
	t.Helper()
	log := inventory.Log{Topic: inventory.TopicOf(app), Options: []kgo.Opt{kgo.SeedBrokers(addrs...)}}
	inv, _, stale, err := log.Read(t.Context())
	require.NoError(t, err)
	require.Empty(t, stale)
	require.NotNil(t, inv)
	return inv
}
