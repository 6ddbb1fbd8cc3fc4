package stream_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// A grader keeps no state of its own. The table maps the lowest amount of each tier to its name.
type grader struct{ tiers *state.Global[int64, string] }

// Process emits the highest tier that the amount reaches.
func (g grader) Process(ctx *stream.Context[string], r stream.Record[string, int64]) error {
	for _, tier := range g.tiers.Range().Through(r.Value).Backward().All() {
		ctx.Emit(tier)
		break
	}
	return nil
}

func ExampleOperator_Global() {
	spent := stream.NewTopic("spent", serde.String, serde.Int64)
	tiersTopic := stream.NewTopic("tiers", serde.Int64, serde.String)
	grades := stream.NewTopic("grades", serde.String, serde.String)
	top := stream.New("shop")
	tiers := top.GlobalTable(tiersTopic)
	top.Stream(spent).Process("grade", func(op *stream.Operator) grader { return grader{op.Global(tiers)} }).To(grades)

	d := streamtest.New(&testing.T{}, top)
	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	d.Send(tiersTopic, 100, "silver", noon)
	d.Send(spent, "ann", 500, noon)
	d.Send(tiersTopic, 400, "gold", noon)
	d.Send(spent, "bob", 500, noon)
	for _, r := range d.Received(grades) {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// ann silver
	// bob gold
}
