package engine

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/store"
)

// deduplicationPlan builds a source with a dead-letter topic, followed by a repartition and a one-hour deduplication.
func deduplicationPlan(t *testing.T) *graph.Plan {
	t.Helper()
	g := graph.New("app")
	source := g.Add(graph.Source, graph.OpSource, "orders")
	source.Topic, source.Policy = "orders", &flow.Policy{Action: flow.DeadLetter, Topic: "orders-dead"}
	in := g.Add(graph.RepartitionSink, graph.OpRepartition, "by-customer", source)
	out := g.Add(graph.RepartitionSource, graph.OpRepartitionSource, "by-customer")
	in.Topic, in.Twin, out.Topic, out.Twin = "by-customer", out, "by-customer", in
	seen := g.Add(graph.Stateful, graph.OpDeduplicate, "seen", out)
	seen.Store, seen.Horizon = &store.Descriptor{Name: "seen"}, time.Hour.Milliseconds()
	g.Add(graph.Sink, graph.OpSink, "once", seen).Topic = "once"
	p, err := g.Build("app", &flow.Policy{})
	require.NoError(t, err)
	return p
}

func TestShortDeduplicationWindowWarning(t *testing.T) {
	warnings := func(retention map[string]int64) string {
		var text bytes.Buffer
		found := replayWarnings(deduplicationPlan(t), func(name string) *flow.Topic {
			ms, ok := retention[name]
			if !ok {
				return nil
			}
			return &flow.Topic{Name: name, RetentionMs: ms}
		})
		for _, w := range found {
			w.log(slog.New(slog.NewTextHandler(&text, nil)))
		}
		return text.String()
	}
	hour := time.Hour.Milliseconds()
	require.Empty(t, warnings(map[string]int64{"orders": hour, "orders-dead": 0, "once": 9 * hour}))

	logged := warnings(map[string]int64{"orders": hour + 1000, "orders-dead": flow.Forever})
	require.Equal(t, 1, strings.Count(logged, "level=WARN"), logged)
	require.Contains(t, logged, "operator=seen within=1h0m0s topic=orders retention=1h0m1s\n")
	require.Contains(t, warnings(map[string]int64{"orders": flow.Forever}), "topic=orders retention=unlimited")
}

func TestManyWorkersWarning(t *testing.T) {
	warning := func(workers int, limitMiB int64, tasks ...int32) string {
		var text bytes.Buffer
		warnOfManyWorkers(&Config{Workers: workers, MemoryLimit: limitMiB << 20, Log: slog.New(slog.NewTextHandler(&text, nil))}, tasks)
		return text.String()
	}
	require.Contains(t, warning(64, 128, 16, 16), "workers to at most 8, or memory-limit to at least 512MiB")
	require.Empty(t, warning(8, 128, 16, 16))
	require.Empty(t, warning(64, 512, 16, 16))
	require.Empty(t, warning(64, 128, 8), "the other workers are idle")
	require.Empty(t, warning(1, 1, 8))
}
