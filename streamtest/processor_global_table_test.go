package streamtest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

var (
	ruleRows    = stream.NewTopic("rules", serde.String, serde.JSON[[]int64]())
	ruleInput   = stream.NewTopic("input", serde.String, serde.String)
	ruleResults = stream.NewTopic("results", serde.String, serde.String)
)

type (
	globalRules = state.Global[string, []int64]
	ruleContext = stream.Context[string]
	ruleFunc    func(*ruleContext) error
)

func (f ruleFunc) Process(ctx *ruleContext, _ stream.Record[string, string]) error { return f(ctx) }

// readingRules returns a job that skips the records for which its processor fails.
func readingRules(table stream.Topic[string, []int64], declare func(*stream.Operator, *globalRules) ruleFunc) *stream.Topology {
	top := stream.New("job")
	rules := top.GlobalTable(table)
	top.Stream(ruleInput, stream.Watermarks(watermark.Bounded(0))).OnError(stream.Skip()).
		Process("reader", func(op *stream.Operator) ruleFunc { return declare(op, op.Global(rules)) }).To(ruleResults)
	return top
}

func TestTimersSeeTheCurrentGlobalRows(t *testing.T) {
	start := time.Unix(1000, 0)
	d := streamtest.New(t, readingRules(ruleRows, func(op *stream.Operator, rules *globalRules) ruleFunc {
		report := func(ctx *ruleContext, _ string, _ time.Time) error {
			row, _ := rules.Get("a")
			ctx.Emit(fmt.Sprint(row, maps.Collect(rules.All())))
			return nil
		}
		event, wall := op.Timer("event", report), op.WallTimer("wall", report)
		return func(ctx *ruleContext) error {
			event.Set(start.Add(time.Minute))
			wall.Set(ctx.Now().Add(time.Hour))
			return report(ctx, "", start)
		}
	}))
	d.Send(ruleRows, "a", []int64{1}, start)
	d.Send(ruleInput, "k", "", start)
	d.Send(ruleRows, "a", []int64{2}, start.Add(time.Hour)) // its event time does not matter
	d.Advance(start.Add(time.Minute))
	d.Send(ruleRows, "b", []int64{3}, start)
	d.SendRecord(ruleRows, stream.Record[string, []int64]{Key: "a", Deleted: true, Time: start})
	d.CrashAndWipe()
	d.Sleep(2 * time.Hour)
	require.Equal(t, []string{"[1] map[a:[1]]", "[2] map[a:[2]]", "[] map[b:[3]]"}, d.Values(ruleResults))
}

func TestProcessorCannotChangeGlobalRows(t *testing.T) {
	for _, cache := range []int64{0, 1 << 20} {
		d := streamtest.New(t, readingRules(ruleRows, func(_ *stream.Operator, rules *globalRules) ruleFunc {
			return func(ctx *ruleContext) error {
				for key, row := range rules.All() {
					found, _ := rules.Get(key)
					ctx.Emit(fmt.Sprint(row, found))
					row[0], found[0] = -1, -1
				}
				return nil
			}
		}), streamtest.Cache(cache))
		d.Send(ruleRows, "a", []int64{1}, time.Unix(1, 0))
		for range 4 {
			d.Send(ruleInput, "k", "", time.Unix(1, 0))
			require.Equal(t, []string{"[1] [1]"}, d.Values(ruleResults))
		}
	}
}

// breakableSerde fails in both directions while its flag is set.
type breakableSerde[T any] struct {
	serde.Serde[T]
	isBroken *bool
}

func (s breakableSerde[T]) Append(dst []byte, v T) ([]byte, error) {
	if *s.isBroken {
		return nil, errors.New("broken serde")
	}
	return s.Serde.Append(dst, v)
}

func (s breakableSerde[T]) Decode(src []byte) (v T, err error) {
	if *s.isBroken {
		return v, errors.New("broken serde")
	}
	return s.Serde.Decode(src)
}

func TestUnreadableGlobalRowBypassesErrorPolicy(t *testing.T) {
	for name, read := range map[string]func(*globalRules) []int64{
		"Get": func(rules *globalRules) []int64 { row, _ := rules.Get("a"); return row },
		"All": func(rules *globalRules) []int64 { return maps.Collect(rules.All())["a"] },
	} {
		t.Run(name, func(t *testing.T) {
			isBroken := false
			table := stream.NewTopic[string, []int64]("rules", serde.String, breakableSerde[[]int64]{ruleRows.Value, &isBroken})
			d := streamtest.New(t, readingRules(table, func(_ *stream.Operator, rules *globalRules) ruleFunc {
				return func(ctx *ruleContext) error {
					ctx.Emit(fmt.Sprint(read(rules)[0])) // panics without the row
					return nil
				}
			}))
			d.Send(table, "a", []int64{1}, time.Unix(1, 0))
			isBroken = true
			require.ErrorContains(t, d.Fails(func() { d.Send(ruleInput, "k", "", time.Unix(1, 0)) }), "broken serde")
			isBroken = false
			d.Crash()
			require.Equal(t, []string{"1"}, d.Values(ruleResults))
		})
	}
}

func TestUnencodableGlobalKeyFollowsErrorPolicy(t *testing.T) {
	table := stream.NewTopic[string, []int64]("rules", breakableSerde[string]{serde.String, new(true)}, ruleRows.Value)
	d := streamtest.New(t, readingRules(table, func(_ *stream.Operator, rules *globalRules) ruleFunc {
		return func(ctx *ruleContext) error {
			ctx.Emit(fmt.Sprint(rules.Get("a")))
			return nil
		}
	}))
	d.Send(ruleInput, "k", "", time.Unix(1, 0))
	require.Empty(t, d.Values(ruleResults))
	require.Equal(t, map[streamtest.Drop]int64{{Operator: "reader", Reason: "failed"}: 1}, d.Drops())
}

// The position of an output depends on the rows, so it could get the idempotency key of another one on reprocessing.
func TestOutputOfGlobalReaderHasNoIdempotencyKey(t *testing.T) {
	top := stream.New("job")
	rules := top.GlobalTable(ruleRows)
	top.Stream(ruleInput).Process("reader", func(op *stream.Operator) ruleFunc {
		op.Global(rules)
		return func(ctx *ruleContext) error { ctx.Emit(""); return nil }
	}).MapAsync(1, func(ctx context.Context, _ string) (string, error) { return stream.IdempotencyKey(ctx), nil }).To(ruleResults)
	d := streamtest.New(t, top)
	require.ErrorContains(t, d.Fails(func() { d.Send(ruleInput, "k", "", time.Unix(1, 0)) }), "depends on tables")
}

func TestBuildRejectsMisuseOfGlobalTableInProcessor(t *testing.T) {
	type table = stream.GlobalTable[string, []int64]
	for want, declare := range map[string]func(*stream.Topology) func(*stream.Operator){
		"belongs to another topology": func(*stream.Topology) func(*stream.Operator) {
			return func(op *stream.Operator) { op.Global(stream.New("other").GlobalTable(ruleRows)) }
		},
		"was not created by Topology.GlobalTable": func(*stream.Topology) func(*stream.Operator) {
			return func(op *stream.Operator) { op.Global(table{}) }
		},
		"global table rules is declared in the processor's constructor": func(top *stream.Topology) func(*stream.Operator) {
			return func(op *stream.Operator) { op.Global(top.GlobalTable(ruleRows)) }
		},
		"global table rules is read outside of Process or a timer callback": func(top *stream.Topology) func(*stream.Operator) {
			rules := top.GlobalTable(ruleRows)
			return func(op *stream.Operator) { op.Global(rules).Get("a") }
		},
	} {
		top := stream.New("job")
		use := declare(top)
		top.Stream(ruleInput).Process("reader", func(op *stream.Operator) ruleFunc { use(op); return nil }).To(ruleResults)
		_, err := top.Build(stream.Config{Brokers: []string{"unused:9092"}, StateDir: t.TempDir()})
		require.ErrorContains(t, err, want)
	}
}
