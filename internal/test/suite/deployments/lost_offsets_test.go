package deployments

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func copying(topics ...string) release {
	return func(top *stream.Topology) {
		for _, name := range topics {
			top.Stream(topic(name)).To(topic("out"))
		}
	}
}

// commitEnds does what kafka-consumer-groups.sh --reset-offsets --to-latest does.
func (w *world) commitEnds(group, topic string) {
	ends, err := w.admin.ListEndOffsets(w.t.Context(), topic)
	require.NoError(w.t, err)
	require.NoError(w.t, w.admin.CommitAllOffsets(w.t.Context(), group, ends.Offsets()))
}

// expireOffsets stops the job, and deletes its offsets for a topic.
func (w *world) expireOffsets(topic string) {
	w.stopAndLeave()
	deleted, err := w.admin.DeleteOffsets(w.t.Context(), app, kadm.TopicsSet{topic: {0: {}, 1: {}}})
	require.NoError(w.t, err)
	require.NoError(w.t, deleted.Error())
}

// runFails returns the error of a release whose tasks do not start.
func (w *world) runFails(r release) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()
	err := w.build(r).Run(ctx)
	w.stopAndLeave()
	return err
}

func TestRemediesForTheLostOffsetsOfAStatelessJob(t *testing.T) {
	once, twice := []string{"ann=1", "ann=2"}, []string{"ann=1", "ann=1", "ann=2"}
	for remedy, want := range map[string][]string{
		"with an earlier savepoint": once, "take --no-offsets": once, "reset the application": twice, "rename this one": twice,
	} {
		t.Run(remedy, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				r := copying("in")
				save := func(noOffsets bool) string {
					saved, err := take.Take(t.Context(), w.job(r), take.Options{Dest: w.dest, Dir: t.TempDir(), NoOffsets: noOffsets})
					require.NoError(t, err)
					return saved.Location
				}
				w.start(r)
				w.send("in", 0, "ann=1")
				w.settle()
				o := restore.Options{Savepoint: save(false), Execute: true, Backup: w.dest}
				w.expireOffsets("in")
				w.send("in", 1, "ann=2")
				require.ErrorContains(t, w.runFails(r), remedy)
				switch remedy {
				case "take --no-offsets":
					o.Savepoint, o.Sources = save(true), filepath.Join(t.TempDir(), "offsets.csv")
					require.NoError(t, os.WriteFile(o.Sources, []byte("in,0,1999-03-01T00:01:00Z\nin,1,1999-03-01T00:01:00Z"), 0o600))
					fallthrough
				case "with an earlier savepoint":
					require.NoError(t, restore.Run(t.Context(), w.job(r), o))
				case "reset the application":
					w.resetApplication()
				default:
					w.id, w.dir = "renamed", t.TempDir()
				}
				w.start(r)
				w.hasRecords("out", want...)
			})
		})
	}
}

// The first run stops at ann's record, before the inventory is updated in the background. Its other task has written bob's record.
func TestStatelessJobThatHasFailedInItsFirstRunRefusesLostOffsets(t *testing.T) {
	failingAt := func(bad int64) release {
		return func(top *stream.Topology) { top.Stream(topic("in")).TryMap(rejecting(bad)).To(topic("out")) }
	}
	for _, isLost := range []bool{false, true} {
		simulate(t, func(t *testing.T, w *world) {
			w.produce(&kgo.Record{Topic: "in", Partition: 0, Key: []byte("bob"), Value: []byte("1")},
				&kgo.Record{Topic: "in", Partition: 1, Key: []byte("ann"), Value: []byte("13")})
			require.ErrorContains(t, w.runFails(failingAt(13)), "rejected")
			w.hasRecords("out", "bob=1")
			if isLost {
				w.expireOffsets("in")
				require.ErrorContains(t, w.runFails(failingAt(0)), "has committed offsets for that topic before")
				w.hasRecords("out", "bob=1")
			} else {
				w.start(failingAt(0))
				w.hasRecords("out", "bob=1", "ann=13")
			}
		})
	}
}

// The first run is stopped at its first record, before the inventory is updated in the background.
func TestStatelessJobThatWasStoppedInItsFirstRunRefusesLostOffsets(t *testing.T) {
	for _, isLost := range []bool{false, true} {
		simulate(t, func(t *testing.T, w *world) {
			w.send("in", 0, "ann=1")
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			require.NoError(t, w.build(func(top *stream.Topology) {
				top.Stream(topic("in")).Map(func(n int64) int64 { stop(); return n }).To(topic("out"))
			}).Run(ctx))
			w.hasRecords("out", "ann=1")
			if isLost {
				w.expireOffsets("in")
				require.ErrorContains(t, w.runFails(copying("in")), "has committed offsets for that topic before")
			} else {
				w.start(copying("in"))
			}
			w.hasRecords("out", "ann=1")
		})
	}
}

// While the job is stopped, a topic with more partitions appears. Its last task reads no other topic, and commits an offset.
func TestNewMatchOfAPatternDoesNotHideLostOffsets(t *testing.T) {
	var forwarding release = func(top *stream.Topology) {
		top.StreamPattern(stream.NewTopicPattern("in|in-.*", serde.String, serde.JSON[int64]())).To(topic("out"))
	}
	for _, isLost := range []bool{false, true} {
		simulate(t, func(t *testing.T, w *world) {
			w.start(forwarding)
			w.send("in", 0, "ann=1")
			w.hasRecords("out", "ann=1")
			w.stopAndLeave()
			kafkatest.CreateTopic(t, w.addrs, "in-eu", partitions+1, nil)
			w.send("in-eu", 1, "bob=2")
			if isLost {
				w.expireOffsets("in")
				started := kadm.Offsets{}
				started.AddOffset("in-eu", partitions, 0, -1)
				require.NoError(t, w.admin.CommitAllOffsets(t.Context(), app, started))
				require.ErrorContains(t, w.runFails(forwarding), "has committed offsets for that topic before")
				w.hasRecords("out", "ann=1")
				w.commitEnds(app, "in")
			}
			w.start(forwarding)
			w.hasRecords("out", "ann=1", "bob=2")
		})
	}
}

func TestSourceThatIsAddedBack(t *testing.T) {
	const refusal = "no committed offset for topic other, which an earlier release has read"
	both := copying("in", "other")
	refuseLostOffsets := func(w *world, remedy string) {
		w.expireOffsets("other")
		w.refused(both, deploy.Options{}, refusal)
		err := w.runFails(both)
		require.ErrorContains(w.t, err, refusal)
		require.ErrorContains(w.t, err, remedy)
		w.hasRecords("out", "ann=1")
	}
	for name, test := range map[string]struct {
		meanwhile func(w *world)
		want      []string
	}{
		"with its offsets": {func(*world) {}, []string{"ann=1", "ann=2"}},
		"as a new topic": {func(w *world) {
			w.expireOffsets("other")
			_, err := w.admin.DeleteTopic(w.t.Context(), "other")
			require.NoError(w.t, err)
			kafkatest.CreateTopic(w.t, w.addrs, "other", partitions, nil)
		}, []string{"ann=1", "ann=2"}},
		"at chosen offsets": {func(w *world) {
			refuseLostOffsets(w, "--group bank --topic other --reset-offsets --to-latest --execute")
			w.commitEnds(app, "other")
		}, []string{"ann=1", "ann=2"}},
		"after a reset": {func(w *world) {
			refuseLostOffsets(w, "reset the application")
			w.resetApplication()
		}, []string{"ann=1", "ann=1", "ann=2"}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(both)
				w.send("other", 0, "ann=1")
				w.settle()
				w.start(copying("in"))
				w.settle()
				test.meanwhile(w)
				w.send("other", 1, "ann=2")
				w.start(both)
				w.hasRecords("out", test.want...)
				require.Empty(t, w.inventory().FormerInputs)
			})
		})
	}
}
