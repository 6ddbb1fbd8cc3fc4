package stream_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// funcProcessor is a Processor built from optional functions.
type funcProcessor struct {
	process func(ctx *stream.Context[int64], r stream.Record[string, int64]) error
	open    func(context.Context) error
	close   func() error
}

func (d *funcProcessor) Process(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
	if d.process == nil {
		return nil
	}
	return d.process(ctx, r)
}

func (d *funcProcessor) Open(ctx context.Context) error {
	if d.open == nil {
		return nil
	}
	return d.open(ctx)
}

func (d *funcProcessor) Close() error {
	if d.close == nil {
		return nil
	}
	return d.close()
}

func declaring(f func(op *stream.Operator)) func(op *stream.Operator) *funcProcessor {
	return func(op *stream.Operator) *funcProcessor {
		f(op)
		return &funcProcessor{}
	}
}

func onTimer(*stream.Context[int64], string, time.Time) error { return nil }

func onSchedule(*stream.TaskContext[string, int64], time.Time) error { return nil }

func onScheduleText(*stream.TaskContext[string, string], time.Time) error { return nil }

func onTimerText(*stream.Context[string], int64, time.Time) error { return nil }

func TestBuildChecksProcessors(t *testing.T) {
	for want, declare := range map[string]func(op *stream.Operator){
		"process p: timer due has a callback of type func(*stream.Context[string], int64, time.Time) error, but requires " +
			"func(*stream.Context[int64], string, time.Time) error": func(op *stream.Operator) { op.Timer("due", onTimerText) },
		"process p: timer due has a callback of type func(*stream.Context[string]": func(op *stream.Operator) {
			op.WallTimer("due", onTimerText)
		},
		"state v: the name is declared twice": func(op *stream.Operator) {
			op.Value[int64]("v")
			op.Timer("v", onTimer)
		},
		`state ü: the name "ü" contains 'ü'`: func(op *stream.Operator) { op.List[int64]("ü") },
		"state m: ":                          func(op *stream.Operator) { op.Map[string, hidden]("m") },
		"state k: ":                          func(op *stream.Operator) { op.Map[map[int]int, string]("k") },
		"state v: invalid TTL -1s":           func(op *stream.Operator) { op.Value[int64]("v", state.TTL(-time.Second)) },
		"state s: invalid series retention 0s: must be":              func(op *stream.Operator) { op.Series[int64]("s", 0) },
		"state t: invalid schedule period -1s: must be at least 1ms": func(op *stream.Operator) { op.Schedule("t", -time.Second, onSchedule) },
		"schedule t has a callback of type func(*stream.TaskContext[string,string], time.Time) error, but requires " +
			"func(*stream.TaskContext[string,int64], time.Time) error": func(op *stream.Operator) {
			op.WallSchedule("t", time.Second, onScheduleText)
		},
		"processor constructor failed: panic: not like this": func(*stream.Operator) { panic("not like this") },
	} {
		t.Run(want, func(t *testing.T) {
			top := stream.New("app")
			top.Stream(orders).Process("p", declaring(declare)).To(totals)
			require.ErrorContains(t, build(t, top), want)
		})
	}
	for want, describe := range map[string]func(s stream.Stream[string, int64]){
		"process p: the operator's output is unused": func(s stream.Stream[string, int64]) {
			_ = s.Process("p", declaring(func(*stream.Operator) {}))
		},
		"process p: the key was changed by SelectKey": func(s stream.Stream[string, int64]) {
			s.SelectKey(text).Process("p", declaring(func(op *stream.Operator) { op.Value[int64]("v") })).To(totals)
		},
		"process p: the key was changed by SelectKey, so": func(s stream.Stream[string, int64]) {
			s.SelectKey(text).Process("p", declaring(func(op *stream.Operator) { op.TaskMap[string, int64]("m") })).To(totals)
		},
		"count c: scheduled callbacks of processor p (processor_test.go:": func(s stream.Stream[string, int64]) {
			s.Process("p", declaring(func(op *stream.Operator) { op.Schedule("t", time.Second, onSchedule) })).Filter(everything).
				GroupByKey().Count("c").Updates().To(totals)
		},
		"only the stream that Process returns has side outputs": func(s stream.Stream[string, int64]) {
			s.Side(stream.NewTag[int64]("t")).To(totals)
		},
		"side output t is already declared with a different type": func(s stream.Stream[string, int64]) {
			p := s.Process("p", declaring(func(*stream.Operator) {}))
			p.Side(stream.NewTag[int64]("t")).To(totals)
			p.Side(stream.NewTag[string]("t")).Map(length).To(totals)
		},
		"a name is required": func(s stream.Stream[string, int64]) {
			s.Process("", declaring(func(*stream.Operator) {})).To(totals)
		},
		`count p: the name "p" is already used by the process`: func(s stream.Stream[string, int64]) {
			s.Process("p", declaring(func(*stream.Operator) {})).To(totals)
			s.GroupByKey().Count("p").Updates().To(totals)
		},
	} {
		t.Run(want, func(t *testing.T) {
			top := stream.New("app")
			describe(top.Stream(orders))
			require.ErrorContains(t, build(t, top), want)
		})
	}
}

// A stateless processor needs neither a key nor a repartition.
func TestProcessWithoutState(t *testing.T) {
	top := stream.New("app")
	side := stream.NewTag[int64]("side")
	top.Stream(orders).SelectKey(text).Process("p", func(*stream.Operator) *funcProcessor {
		return &funcProcessor{process: func(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
			ctx.EmitTo(side, r.Value)
			return nil
		}}
	}).Side(side).To(totals)
	d := streamtest.New(t, top)
	d.Send(orders, "a", 5, time.UnixMilli(1))
	got := d.Received(totals)
	require.Len(t, got, 1)
	require.Equal(t, "5", got[0].Key)
	require.EqualValues(t, 5, got[0].Value)
}

// Task-scoped state works without a key, whereas using keyed state in a schedule is an error.
func TestTaskStateNeedsNoKey(t *testing.T) {
	top := stream.New("app")
	top.Stream(orders, stream.OnError(stream.Skip())).Process("p", func(op *stream.Operator) *funcProcessor {
		all := op.TaskMap[int64, int64]("all")
		op.WallSchedule("t", time.Second, onSchedule)
		return &funcProcessor{process: func(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
			n, _ := all.Get(0)
			all.Put(0, n+r.Value)
			ctx.Emit(n + r.Value)
			return nil
		}}
	}).To(totals)
	d := streamtest.New(t, top)
	d.SendBytes(orders.Name, 0, nil, []byte{0, 0, 0, 0, 0, 0, 0, 1}, time.UnixMilli(1))
	d.Send(orders, "k", 2, time.UnixMilli(2))
	got := d.Received(totals)
	require.Len(t, got, 2)
	require.EqualValues(t, 3, got[1].Value)

	top = stream.New("app")
	top.Stream(orders).Process("p", func(op *stream.Operator) *funcProcessor {
		v := op.Value[int64]("v")
		op.Schedule("t", time.Millisecond, func(*stream.TaskContext[string, int64], time.Time) error {
			v.Get()
			return nil
		})
		return &funcProcessor{}
	}).To(totals)
	failed := &failing{T: t}
	d = streamtest.New(failed, top)
	require.PanicsWithValue(t, "failed", func() { d.Send(orders, "k", 2, time.UnixMilli(2)); d.Send(orders, "k", 2, time.UnixMilli(3)) })
	require.Contains(t, failed.text, "state v is scoped to a key, but schedules and keyless records have no key")
}

// Open and Close are called once for each task, and again after a crash.
func TestOpenAndClose(t *testing.T) {
	opened, closed := 0, 0
	var life context.Context
	top := stream.New("app")
	top.Stream(orders).Process("p", func(op *stream.Operator) *funcProcessor {
		op.Value[int64]("v")
		return &funcProcessor{
			open:  func(ctx context.Context) error { opened++; life = ctx; return nil },
			close: func() error { closed++; return errors.New("only logged") },
			process: func(ctx *stream.Context[int64], _ stream.Record[string, int64]) error {
				require.NoError(t, ctx.Err())
				ctx.Logger().Debug("processing")
				return nil
			},
		}
	}).To(totals)
	d := streamtest.New(t, top, streamtest.Partitions(2))
	require.Equal(t, []int{2, 0}, []int{opened, closed})
	first := life
	require.NoError(t, first.Err())
	d.Send(orders, "a", 1, time.UnixMilli(1))
	d.Crash()
	require.Equal(t, []int{4, 2}, []int{opened, closed})
	require.Error(t, first.Err(), "the context must be canceled when its task stops")
	require.NoError(t, life.Err())

	top = stream.New("app")
	top.Stream(orders).Process("p", func(*stream.Operator) *funcProcessor {
		return &funcProcessor{open: func(context.Context) error { return errors.New("no connection") }}
	}).To(totals)
	var d2 *streamtest.Driver
	require.PanicsWithValue(t, "stopped", func() { d2 = streamtest.New(expectOpenFailure{t}, top) })
	require.Nil(t, d2)
}

// expectOpenFailure is a testing.T that expects Fatalf to report the processor's Open error.
type expectOpenFailure struct{ *testing.T }

func (s expectOpenFailure) Fatalf(format string, args ...any) {
	require.Contains(s.T, args[0].(error).Error(), "cannot open processor p: no connection")
	panic("stopped")
}

// Using state outside Process or a timer callback panics with an explanation.
func TestStateOutsideOfCalls(t *testing.T) {
	var v *state.Value[int64]
	top := stream.New("app")
	top.Stream(orders).Process("p", func(op *stream.Operator) *funcProcessor {
		v = op.Value[int64]("v")
		return &funcProcessor{}
	}).To(totals)
	require.NoError(t, build(t, top))
	require.PanicsWithValue(t, "state v is used outside of Process or a timer callback, or after its task has closed", func() { v.Get() })
}
