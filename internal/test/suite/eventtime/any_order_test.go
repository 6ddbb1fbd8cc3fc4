package eventtime

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/stream"
)

func TestAnyOrderOfAGroupByAvoidsOrderWaitDownstream(t *testing.T) {
	simulate(t, 2, func(t *testing.T, w *world) {
		top := stream.New("job")
		top.Stream(left).GroupBy("by-value", stream.Identity).Reduce("all", func(a, b string) string { return a + b }).
			Updates().Repartition("again").To(out)
		top.AnyOrder("by-value")
		w.cfg.OrderWait = time.Minute
		w.start(top)
		w.write(record(left, "k", "a", time.Now()))
		require.Equal(t, []string{"a"}, w.output(10*time.Second))
		w.write(into(1, record(left, "k", "a", second(1))))
		require.Equal(t, []string{"aa"}, w.output(time.Second))
		require.Empty(t, w.log.Lines(disorder))
	})
}

func TestRecordsInAnyOrderMakeNoOtherInputCount(t *testing.T) {
	simulate(t, 1, func(t *testing.T, w *world) {
		top := enrichment("job", "table", right)
		top.AnyOrder("moved")
		w.cfg.OrderWait = time.Second
		w.start(top)
		w.write(record(right, "k", "row", second(100)))
		require.Empty(t, w.output(10*time.Second))
		w.write(record(left, "k", "order", second(50)))
		require.Equal(t, []string{"row"}, w.output(3*time.Second))
		require.Empty(t, w.log.Lines(disorder))
	})
}

func TestDescribeListsTheTopicsThatAnyOrderCovers(t *testing.T) {
	top := stream.New("job")
	top.Stream(left).Repartition("named").Repartition("later").Merge(top.Stream(right)).Repartition("merged").To(out)
	top.AnyOrder("named")
	plan, err := hooks.PlanOf(top, "")
	require.NoError(t, err)
	var text strings.Builder
	require.NoError(t, describe.Of(plan, "exactly_once").Text(&text))
	const note = `-repartition \(.*\) is not ordered, because of AnyOrder`
	require.Regexp(t, "named"+note, text.String())
	require.Regexp(t, "later"+note, text.String())
	require.NotRegexp(t, "merged"+note, text.String())
}

// The merging task has no order time before its first record of the topic right.
func TestRecordsInAnyOrderPassAnOrderedTopic(t *testing.T) {
	simulate(t, 2, func(t *testing.T, w *world) {
		top := stream.New("job")
		top.Stream(left).Repartition("named").Merge(top.Stream(right)).Repartition("merged", stream.Partitions(1)).To(out)
		top.AnyOrder("named")
		want := strings.Fields("a b c d e f")
		for i, key := range want {
			w.write(into(int32(i%2), record(left, key, key, second(i))))
		}
		w.runToEnd(top)
		require.ElementsMatch(t, want, w.output(time.Second))
	})
}
