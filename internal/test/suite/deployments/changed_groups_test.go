package deployments

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/deploy"
	"github.com/weirstream/weir/stream"
)

// groupedFrom sums the balances from a threshold on.
func groupedFrom(threshold int64, group func(int64) string) release {
	return func(top *stream.Topology) {
		top.Table(topic("in")).Filter(func(cents int64) bool { return cents >= threshold }).
			GroupBy("all", group).Reduce("total", add, subtract).Updates().To(topic("out"))
	}
}

func balanceUpdates(top *stream.Topology) { top.Table(topic("in")).Updates().To(topic("new")) }

func (w *world) stopsForBackfill(revision int) {
	w.t.Helper()
	err := w.run.Wait()
	w.run = nil
	require.ErrorIs(w.t, err, stream.ErrRefused)
	require.ErrorContains(w.t, err, fmt.Sprintf(`top.Backfill("total", %d)`, revision))
	require.Regexp(w.t, `changed_groups_test.go:\d+: .* key "?bob"? of table in .* offset \d`, err.Error())
}

func TestChangedGroupingStopsUntilItsBackfill(t *testing.T) {
	bySize := func(cents int64) string { return map[bool]string{true: "all", false: "small"}[cents >= 100] }
	for name, c := range map[string]struct {
		before, after release
		bob           string
		want          []string
	}{
		"lower threshold":  {groupedFrom(100, all), groupedFrom(10, all), "bob=60", []string{"all=2060"}},
		"higher threshold": {groupedFrom(10, all), groupedFrom(100, all), "bob=60", []string{"all=2000"}},
		"deleted row":      {groupedFrom(10, all), groupedFrom(100, all), "bob", []string{"all=2000"}},
		"another group":    {groupedFrom(10, all), groupedFrom(10, bySize), "bob=60", []string{"all=2000", "small=60"}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.start(c.before)
				w.send("in", 0, "ann=1000", "bob=50")
				w.settle()
				w.dir = t.TempDir() // the marks come from the changelog
				w.start(c.after)
				w.send("in", 1, "ann=2000")
				w.settle()
				before := w.rows("out")
				w.send("in", 1, c.bob)
				w.stopsForBackfill(1)
				require.Equal(t, before, w.rows("out"))

				w.deploy(c.after.backfill("total", 1))
				w.hasRows("out", c.want...)
			})
		})
	}
}

// The record that stops the job is in a repartition topic, so a backfill needs a release that can process it.
func TestChangedGroupingIsBackfilledWithRecordsInFlight(t *testing.T) {
	from := func(threshold int64) release {
		return func(top *stream.Topology) {
			top.Stream(topic("in")).Repartition("accounts").GroupByKey().Reduce("balances", add).
				Filter(func(cents int64) bool { return cents >= threshold }).
				GroupBy("all", all).Reduce("total", add, subtract).Updates().To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(from(100))
		w.send("in", 0, "ann=1000", "bob=50")
		w.settle()
		w.start(from(10))
		w.send("in", 1, "cy=20")
		w.settle()
		w.send("in", 2, "bob=10", "cy=1")
		choices := w.remediesOf(w.run.Wait())
		w.run = nil
		require.ErrorIs(t, w.build(from(100)).Run(t.Context()), stream.ErrRefused, "cy has joined under the new threshold")
		w.stopAndLeave()
		filled := from(10).backfill("total", 1)
		w.refused(filled, deploy.Options{}, "unprocessed records")

		last := choices[len(choices)-1]
		require.Same(t, remedy.RunUntilBackfill, last.Kind)
		w.dropState = []string{last.Args[0].(string)}
		w.start(from(10))
		w.dropState = nil
		w.deploy(filled)
		w.hasRows("out", "all=1081")
		w.send("in", 3, "ann=1", "bob=1", "cy=1")
		w.hasRows("out", "all=1084")
	})
}

func TestChangedGroupingNamesARankingAsItWasDeclared(t *testing.T) {
	from := func(threshold int64) release {
		return func(top *stream.Topology) {
			same := func(cents int64) int64 { return cents }
			large := top.Table(topic("in")).Filter(func(cents int64) bool { return cents >= threshold })
			stream.Top(large.GroupBy("all", all), "total", 2, same, same).
				Map(func(best []int64) int64 { return int64(len(best)) }).Updates().To(topic("out"))
		}
	}
	simulate(t, func(t *testing.T, w *world) {
		w.start(from(10))
		w.send("in", 0, "ann=1000", "bob=50")
		w.settle()
		w.start(from(100))
		w.send("in", 1, "bob=60")
		w.stopsForBackfill(1)
		w.deploy(from(100).backfill("total", 1))
		w.hasRows("out", "all=1")
	})
}

func TestGroupMarksFromBeforeABackfillAreIgnored(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(groupedFrom(100, all))
		w.send("in", 0, "ann=1000", "bob=50")
		w.settle()
		w.deploy(groupedFrom(10, all).backfill("total", 1))
		w.start(groupedFrom(10, all).and(balanceUpdates)) // without the Backfill call
		w.send("in", 1, "bob=60")
		w.hasRows("out", "all=1060")

		w.start(groupedFrom(100, all).and(balanceUpdates))
		w.send("in", 2, "bob=70")
		w.stopsForBackfill(2)
	})
}

func TestChangeThatMovesNoStoredRowRolls(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.start(groupedFrom(100, all).and(balanceUpdates))
		w.send("in", 0, "ann=1000", "bob=50")
		w.settle()
		w.start(groupedFrom(55, all).and(balanceUpdates))
		w.send("in", 1, "ann=2000", "bob=60")
		w.hasRows("out", "all=2060")
		for _, r := range append(w.read("out"), w.read("new")...) {
			require.Empty(t, r.Headers)
		}
	})
}
