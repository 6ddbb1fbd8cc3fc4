package database

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// Recently applied records stay in the log, because a promoted database replica may lack them.
func TestPurgeLagsOneRoundBehindDatabase(t *testing.T) {
	n := &graph.Node{Name: "rows"}
	k := New(Config{Plan: &graph.Plan{Subs: []*graph.Sub{{Databases: []*graph.Node{n}}}}})
	defer k.Close()
	f := &follower{topic: "log"}
	f.retainFrom.Store(math.MaxInt64)
	k.followers[sinkPartition{}] = f
	for _, step := range []struct{ held, from int64 }{{100, 0}, {150, 100}, {150, 150}, {140, 140}, {200, 140}} {
		f.written.Store(step.held)
		k.NeededFrom(task.ID{}, func(_ string, from int64) { require.Equal(t, step.from, from) })
	}
}
