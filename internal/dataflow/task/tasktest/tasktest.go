// Package tasktest runs a task by itself, for benchmarks of the hot path.
package tasktest

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// New returns the first task of a plan without state, whose source is topic, at
// its beginning. What it writes is forgotten. It is closed when the test ends.
func New(t testing.TB, plan *graph.Plan, topic string) *task.Task {
	t.Helper()
	tk, err := task.New(task.Config{
		Plan: plan, Out: nowhere{}, Now: func() int64 { return 0 }, Partitions: func(string) int32 { return 1 },
		Committed: []checkpoint.Offset{{Topic: topic, Meta: checkpoint.NoMeta}},
	})
	require.NoError(t, err)
	t.Cleanup(tk.Close)
	tk.Begin(1)
	return tk
}

// nowhere forgets what a task writes.
type nowhere struct{}

func (nowhere) Topic(name string) (*flow.Topic, error) {
	return &flow.Topic{Name: name, Partitions: 4}, nil
}
func (nowhere) Send(*flow.Topic, int32, []byte, []byte, int64, []kgo.RecordHeader)               {}
func (nowhere) End(*flow.Topic, int32) int64                                                     { return 0 }
func (nowhere) SendCarried(*flow.Topic, int32, []byte, []byte, int64, int64, []kgo.RecordHeader) {}
