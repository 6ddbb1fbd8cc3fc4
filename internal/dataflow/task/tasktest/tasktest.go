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

// New returns the first task of a stateless plan, positioned at the start of topic. Its output is discarded, and it is
// closed when the test ends.
func New(t testing.TB, plan *graph.Plan, topic string) *task.Task {
	t.Helper()
	tk, err := task.New(task.Config{
		Plan: plan, Out: discard{}, Now: func() int64 { return 0 }, Partitions: func(string) int32 { return 1 },
		Committed: []checkpoint.Offset{{Topic: topic, Meta: checkpoint.NoMeta}},
	})
	require.NoError(t, err)
	t.Cleanup(tk.Close)
	tk.Begin(1)
	return tk
}

// discard is a task.Output that drops all records.
type discard struct{}

func (discard) Topic(name string) (*flow.Topic, error) {
	return &flow.Topic{Name: name, Partitions: 4}, nil
}
func (discard) Send(*flow.Topic, int32, []byte, []byte, int64, []kgo.RecordHeader) {}
func (discard) End(*flow.Topic, int32) int64                                       { return 0 }
func (discard) SendCarried(*flow.Topic, int32, []byte, []byte, int64, int64, []byte, []kgo.RecordHeader) {
}
