package streamtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// A pulse emits, every wall-clock second, the number of records since its previous output.
type pulse struct{ seen *state.Map[string, int64] }

func (p *pulse) Process(_ *stream.Context[int64], r stream.Record[string, int64]) error {
	n, _ := p.seen.Get("records")
	p.seen.Put("records", n+1)
	return nil
}

func (p *pulse) beat(ctx *stream.TaskContext[string, int64], at time.Time) error {
	n, _ := p.seen.Get("records")
	p.seen.Clear()
	ctx.Emit(at.Format(time.RFC3339Nano), n)
	return nil
}

// The schedule fires exactly once per second, with or without input and across crashes. Its output has the task's
// current event time.
func TestWallSchedule(t *testing.T) {
	streamtest.Variants(t, func(t *testing.T, vary streamtest.Option) {
		top := stream.New("app")
		top.Stream(in).Process("pulse", func(op *stream.Operator) *pulse {
			p := &pulse{op.TaskMap[string, int64]("seen")}
			op.WallSchedule("beat", time.Second, p.beat)
			return p
		}).To(out)
		d := streamtest.New(t, top, vary)
		d.Sleep(3 * time.Second)
		require.Empty(t, d.Received(out), "the schedule starts with the first record")

		var counts []int64
		var last, event time.Time
		take := func(beats int) {
			t.Helper()
			got := d.Received(out)
			require.Len(t, got, beats)
			for _, r := range got {
				at, err := time.Parse(time.RFC3339Nano, r.Key)
				require.NoError(t, err)
				require.Zero(t, at.UnixMilli()%1000)
				require.True(t, last.IsZero() || at.Equal(last.Add(time.Second)), "%v after %v", at, last)
				require.Equal(t, event, r.Time)
				last, counts = at, append(counts, r.Value)
			}
		}
		d.Send(in, "a", 1, at(70))
		d.Send(in, "b", 1, at(75))
		event = at(75)
		d.Sleep(3 * time.Second)
		take(3)
		d.Crash()
		d.Send(in, "c", 1, at(80))
		event = at(80)
		d.Sleep(time.Second)
		take(1)
		d.CrashAndWipe()
		d.Sleep(2 * time.Second)
		take(2)
		require.Equal(t, []int64{2, 0, 0, 1, 0, 0}, counts)
	})
}
