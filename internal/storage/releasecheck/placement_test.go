package releasecheck_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

func TestHashMayChangeUnlessTheRecordsReachState(t *testing.T) {
	type words = stream.Stream[string, string]
	topic := func(name string) stream.Topic[string, string] {
		return stream.NewTopic(name, serde.String, serde.String)
	}
	first := func(a, _ string) string { return a }
	for name, c := range map[string]struct {
		then    func(*stream.Topology, words) words
		refused bool
	}{
		"sink":   {then: func(_ *stream.Topology, s words) words { return s }},
		"lookup": {then: func(top *stream.Topology, s words) words { return s.JoinTable(top.Table(topic("rows")), first) }},
		"store":  {func(_ *stream.Topology, s words) words { return s.GroupByKey().Reduce("first", first).Updates() }, true},
	} {
		t.Run(name, func(t *testing.T) {
			planOf := func(p stream.Partitioner) *graph.Plan {
				top := stream.New("app")
				c.then(top, top.Stream(topic("in")).SelectKey(stream.Identity).Repartition("by", stream.PlacedBy(p))).To(topic("out"))
				plan, err := hooks.PlanOf(top, "")
				require.NoError(t, err)
				return plan
			}
			deployed := planOf(stream.Murmur2)
			tasks := slices.Repeat([]int32{2}, len(deployed.Subs))
			err := releasecheck.Compare(planOf(stream.FNV1a), tasks, inventory.New(deployed, tasks, nil), releasecheck.Facts{}).Err()
			if c.refused {
				require.ErrorContains(t, err, "by the hash murmur2, but are now partitioned by the hash fnv1a")
			} else {
				require.NoError(t, err)
			}
		})
	}
}
