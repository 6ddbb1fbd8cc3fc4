package eventtime

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// A followUp passes its records, and emits "timer" some time after the last "set".
type followUp struct {
	timer *stream.Timer
	after time.Duration
}

func (f followUp) Process(ctx *stream.Context[string], r stream.Record[string, string]) error {
	if r.Value == "set" {
		f.timer.Set(r.Time.Add(f.after))
	}
	ctx.Emit(r.Value)
	return nil
}

func TestEndOfBoundedRunIsCountedOnlyIfAResultPassesATimer(t *testing.T) {
	for name, c := range map[string]struct {
		bound, after time.Duration
		in, want     string
		warnings     int
	}{
		"passed":            {time.Hour, 30 * time.Second, "set a b", "set a b timer", 1},
		"fired before":      {0, 30 * time.Second, "set a b c", "set timer a b c", 0},
		"due later":         {time.Hour, 5 * time.Minute, "set a b", "set a b timer", 0},
		"postponed in time": {time.Hour, 90 * time.Second, "set set set", "set set set timer", 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(t *testing.T, w *world) {
				for i, value := range strings.Fields(c.in) {
					w.write(record(left, "k", value, second(60*i)))
				}
				top := stream.New("job")
				top.Stream(left, stream.Watermarks(watermark.Bounded(c.bound))).GroupByKey().Windowed(window.Tumbling(time.Minute)).
					Reduce("minutes", func(_, v string) string { return v }).Final().
					MapRecord(func(r stream.Record[string, string]) string { return r.Value }).Repartition("results").
					Process("follow-up", func(op *stream.Operator) followUp {
						return followUp{op.Timer("due", func(ctx *stream.Context[string], _ string, _ time.Time) error {
							ctx.Emit("timer")
							return nil
						}), c.after}
					}).To(out)
				w.runToEnd(top)
				require.Equal(t, strings.Fields(c.want), w.output(time.Second))
				require.Len(t, w.log.Lines(disorder), c.warnings)
			})
		})
	}
}
