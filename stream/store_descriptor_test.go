package stream

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// Descriptors are stored with the state, and a store with a different descriptor does not open. They omit the grace
// period so that it can change.
func TestWindowStoreDescriptorsAreStable(t *testing.T) {
	top := New("stores")
	g := top.Stream(NewTopic("in", serde.String, serde.Int32)).GroupByKey()
	out := NewTopic("out", serde.Windowed(serde.String), serde.Int64)
	zero := func() int64 { return 0 }
	add := func(sum int64, n int32) int64 { return sum + int64(n) }
	merge := func(a, b int64) int64 { return a + b }
	const grace = 5 * time.Second

	hops, slide := window.Hopping(time.Minute, 10*time.Second).Grace(grace), window.Sliding(time.Minute).Grace(grace)
	steps := window.Cumulative(10*time.Second, window.Tumbling(time.Minute)).Grace(grace)
	for _, table := range []WindowedTable[string, int64]{
		g.Windowed(hops).Aggregate("hops", zero, add),
		g.Windowed(hops).AggregateMerged("slices", zero, add, merge),
		g.Sessions(window.Gap(time.Minute).Grace(grace)).Count("sessions"),
		g.Sliding(slide).Count("slides"),
		g.Sliding(slide).Aggregate("slides-of-values", zero, add),
		g.Cumulative(steps).Count("steps"),
		g.Cumulative(steps).Aggregate("steps-of-values", zero, add),
	} {
		table.Final().SelectKeyRecord(WindowKey).To(out)
	}
	plan, err := top.graph.Build("stores", &flow.Policy{})
	require.NoError(t, err)
	got := map[string]string{}
	for _, n := range plan.Nodes {
		if n.Store != nil {
			got[n.Name] = strings.Join([]string{n.Store.Kind, n.Store.Window, n.Store.Key, n.Store.Value}, " | ")
		}
	}
	require.Equal(t, map[string]string{
		"hops":             "window | hopping 1m0s advance 10s | string | int64",
		"slices":           "window | hopping 1m0s advance 10s, by slices | string | int64",
		"sessions":         "session | session gap 1m0s | string | int64",
		"slides":           "sliding | sliding 1m0s | string | int64",
		"slides-of-values": "sliding | sliding 1m0s | string | list(int32)",
		"steps":            "cumulative | cumulative 10s in tumbling 1m0s | string | int64",
		"steps-of-values":  "cumulative | cumulative 10s in tumbling 1m0s | string | step(list(int32),int64)",
	}, got)
}
