package brokers

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/job/savepoint/restore"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func text(topic string) stream.Topic[string, string] {
	return stream.NewTopic(topic, serde.String, serde.String)
}

// copying returns a topology that copies its input to its output.
func copying(name string) *stream.Topology {
	top := stream.New(name)
	top.Stream(text(name + "-in")).To(text(name + "-out"))
	return top
}

// counting counts by value, across a repartition topic.
func counting() *stream.Topology {
	top := stream.New("counting")
	top.Stream(text("count-in")).
		GroupBy("by-value", func(v string) string { return v }).
		Count("counts").Updates().MapRecord(func(r stream.Record[string, int64]) string { return r.Key + string(rune('0'+r.Value)) }).
		To(text("count-out"))
	return top
}

// globalLookup returns a topology that looks up each value in a global table.
func globalLookup() *stream.Topology {
	top := stream.New("looking")
	names := top.GlobalTable(text("names"))
	top.Stream(text("look-in")).
		LeftJoinGlobal(names, func(v string) string { return v }, func(v string, name *string) string {
			if name == nil {
				return "none"
			}
			return *name
		}).To(text("look-out"))
	return top
}

// endOffset returns the high watermark of a single-partition topic.
func endOffset(t *testing.T, addrs []string, topic string) int64 {
	t.Helper()
	ends, err := kadm.NewClient(kafkatest.NewClient(t, addrs)).ListEndOffsets(t.Context(), topic)
	require.NoError(t, err)
	o, ok := ends.Lookup(topic, 0)
	require.True(t, ok)
	return o.Offset
}

// After log truncation, new records reuse processed offsets. The app must process the new records, and keep the rows that
// a changelog has lost.
func TestLogTruncation(t *testing.T) {
	b := kafkatest.Start(t)
	for _, topic := range []string{"copy-in", "copy-out", "live-in", "live-out", "count-in", "count-out", "names", "look-in", "look-out"} {
		kafkatest.CreateTopic(t, b.Addrs(), topic, 1, nil)
	}
	dirs := map[string]string{"first": t.TempDir(), "second": t.TempDir(), "looking": t.TempDir()}
	const changelog, repartition = "counting-counts-changelog", "counting-by-value-repartition"

	was := []string{"k=0", "k=1", "k=2", "k=3", "k=4", "k=5", "k=6", "k=7", "k=8", "k=9", "k=a", "k=b", "k=c", "k=d", "k=e"}
	is := []string{"k=A", "k=B", "k=C", "k=D", "k=E"}
	write(t, b.Addrs(), "copy-in", was...)
	newApp(t, b.Addrs(), "").runUntilEnd(t, copying("copy"))
	write(t, b.Addrs(), "count-in", "k=a", "k=b")
	newApp(t, b.Addrs(), dirs["first"]).runUntilEnd(t, counting())
	job := func() *command.Job {
		built, err := counting().Build(newApp(t, b.Addrs(), t.TempDir()).Config)
		require.NoError(t, err)
		job := hooks.JobOf(built)
		job.Out, job.Progress = io.Discard, io.Discard
		return job
	}
	saved, err := take.Take(t.Context(), job(), take.Options{Dest: t.TempDir(), Dir: t.TempDir()})
	require.NoError(t, err)
	cut := map[string]int64{"copy-in": 10, "live-in": 10, "names": 1,
		changelog: endOffset(t, b.Addrs(), changelog), repartition: endOffset(t, b.Addrs(), repartition)}
	write(t, b.Addrs(), "count-in", "k=a", "k=lost")
	newApp(t, b.Addrs(), dirs["first"]).runUntilEnd(t, counting())
	write(t, b.Addrs(), "names", "1=one", "2=two", "3=three")
	write(t, b.Addrs(), "look-in", "k=1", "k=2", "k=3")
	newApp(t, b.Addrs(), dirs["looking"]).runUntilEnd(t, globalLookup())

	write(t, b.Addrs(), "live-in", was...)
	live := newApp(t, b.Addrs(), "")
	_, stop := live.start(t, copying("live"))
	copied := func(want []string) func() error {
		return func() error {
			if got := read(t, b.Addrs(), "live-out"); !slices.Equal(got, want) {
				return fmt.Errorf("live-out holds %v", got)
			}
			return nil
		}
	}
	kafkatest.Eventually(t, time.Minute, copied(was))

	require.NoError(t, b.Stop())
	for topic, from := range cut {
		require.NoError(t, b.CutTail(topic, 0, from))
	}
	require.NoError(t, b.Restart())
	write(t, b.Addrs(), "copy-in", is...)
	write(t, b.Addrs(), "live-in", is...)
	write(t, b.Addrs(), "names", "2=zwei", "4=vier", "5=fünf")
	write(t, b.Addrs(), "look-in", "k=1", "k=2", "k=3", "k=4")

	t.Run("a source", func(t *testing.T) {
		a := newApp(t, b.Addrs(), "")
		a.runUntilEnd(t, copying("copy"))
		require.Equal(t, append(was[:15:15], is...), read(t, b.Addrs(), "copy-out"))
		require.Len(t, a.log.Lines("level=ERROR", "topic=copy-in partition=0", "committed=15", "going_on_at=10"), 1)
		require.Equal(t, 1.0, a.counterValue(t, "weir_lost_tails_total", "copy-in"))
		again := newApp(t, b.Addrs(), "")
		again.runUntilEnd(t, copying("copy"))
		require.Empty(t, again.log.Lines("level=ERROR"), "the truncation must be logged only once")
		require.Len(t, read(t, b.Addrs(), "copy-out"), 20)
	})
	t.Run("a source that is being read", func(t *testing.T) {
		kafkatest.Eventually(t, time.Minute, copied(append(was[:15:15], is...)))
		require.NoError(t, stop())
		require.Equal(t, 1.0, live.counterValue(t, "weir_lost_tails_total", "live-in"))
	})
	t.Run("a repartition topic and a changelog", func(t *testing.T) {
		before := read(t, b.Addrs(), "count-out")
		write(t, b.Addrs(), "count-in", "k=c", "k=d", "k=e", "k=f", "k=g", "k=h")
		second := newApp(t, b.Addrs(), dirs["second"])
		second.runUntilEnd(t, counting()) // both grow again
		require.Len(t, second.log.Lines("level=ERROR", "topic="+repartition, "going_on_at"), 1)
		write(t, b.Addrs(), "count-in", "k=a", "k=lost", "k=c")
		for range 2 { // the first attempt leaves the rows in place
			built, err := counting().Build(newApp(t, b.Addrs(), dirs["first"]).Config)
			require.NoError(t, err)
			err = built.RunUntilEnd(t.Context())
			require.ErrorIs(t, err, stream.ErrRefused)
			require.ErrorContains(t, err, "changelog "+changelog+", partition 0, has lost records")
		}
		newApp(t, b.Addrs(), t.TempDir()).runUntilEnd(t, counting())
		require.ElementsMatch(t, []string{"c=c1", "d=d1", "e=e1", "f=f1", "g=g1", "h=h1", "a=a2", "lost=lost1", "c=c2"},
			read(t, b.Addrs(), "count-out")[len(before):])

		before = read(t, b.Addrs(), "count-out")
		o := restore.Options{Savepoint: saved.Location, Execute: true, Backup: t.TempDir(), ReplayOutputs: true}
		require.NoError(t, restore.Run(t.Context(), job(), o))
		newApp(t, b.Addrs(), dirs["first"]).runUntilEnd(t, counting())
		require.Subset(t, read(t, b.Addrs(), "count-out")[len(before):], []string{"a=a3", "lost=lost2", "c=c2"})
	})
	t.Run("a global table", func(t *testing.T) {
		a := newApp(t, b.Addrs(), dirs["looking"])
		a.runUntilEnd(t, globalLookup())
		require.Equal(t, []string{"k=one", "k=two", "k=three", "k=one", "k=zwei", "k=none", "k=vier"}, read(t, b.Addrs(), "look-out"))
		require.Equal(t, 1.0, a.counterValue(t, "weir_lost_tails_total", "names"))
	})
}
