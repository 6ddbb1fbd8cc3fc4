package task_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// writeSteps flushes a task without transactions, and returns the records of each step of its commit.
func (f *fixture) writeSteps(tk *task.Task) (steps []string) {
	require.NoError(f.t, tk.Flush(1))
	for ; len(f.sent) > 0; require.NoError(f.t, tk.SendChangelogs()) {
		var step []string
		for _, r := range f.sent {
			step = append(step, strings.TrimSuffix(strings.TrimPrefix(r.Topic, "app-"), "-changelog"))
		}
		steps, f.sent = append(steps, strings.Join(step, " ")), nil
	}
	require.Zero(f.t, tk.BufferedChangelogBytes())
	return steps
}

type sharedWriter struct{ seen *state.Map[string, string] }

func (p *sharedWriter) Process(ctx *stream.Context[string], r stream.Record[string, string]) error {
	p.seen.Put(r.Key, r.Value)
	ctx.Emit(r.Value)
	return nil
}

func TestChangelogsFollowEverythingDownstream(t *testing.T) {
	top := stream.New("app")
	shared := top.SharedMap[string, string]("shared")
	writer := func(op *stream.Operator) *sharedWriter { return &sharedWriter{op.Shared(shared)} }
	unique := top.Stream(left).Deduplicate("unique", stream.Identity, time.Hour)
	written := unique.Process("first", writer).Process("second", writer)
	written.JoinTable(top.Table(right), func(v, _ string) string { return v }).ToTable("latest").Updates().To(out)
	f := newFixture(t, top, 1)
	f.atLeastOnce = true
	tk := f.open(0, 0)
	tk.Add("right", []*kgo.Record{rec("right", 0, 1)}, 1)
	tk.Add("left", []*kgo.Record{rec("left", 0, 2)}, 1)
	run(t, tk)
	steps := f.writeSteps(tk)
	require.Len(t, steps, 4)
	require.Equal(t, []string{"out", "latest", "shared"}, steps[:3])
	require.Contains(t, steps[3], "unique")
	require.Contains(t, steps[3], "right")
}

func TestChangelogSendsTombstonesLast(t *testing.T) {
	top := stream.New("app")
	top.Table(left).Updates().To(out)
	f := newFixture(t, top, 1)
	f.atLeastOnce = true
	tk := f.open(0, 0)
	for i, change := range []string{"+a", "+b", "-a", "-b", "+b", "+c"} {
		r := rec("left", int64(i), 1)
		if r.Key = []byte(change[1:]); change[0] == '-' {
			r.Value = nil
		}
		tk.Add("left", []*kgo.Record{r}, r.Offset+1)
		run(t, tk)
		require.NoError(t, tk.Flush(1))
	}
	require.Len(t, f.values("out"), 6)
	require.Empty(t, f.sent)
	require.NoError(t, tk.SendChangelogs())
	var got []string
	for _, r := range f.sent {
		got = append(got, map[bool]string{true: "-", false: "+"}[r.Value == nil]+string(r.Key))
	}
	require.Equal(t, []string{"+a", "+b", "+b", "+c", "-a"}, got)
}
