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

// trend emits the change of a price over the last hour.
type trend struct{ prices *state.Series[int64] }

func (t *trend) Process(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
	if _, before, ok := t.prices.Latest(r.Time.Add(-time.Hour + time.Millisecond)); ok {
		ctx.Emit(r.Value - before)
	}
	t.prices.Put(r.Time, r.Value)
	return nil
}

func ExampleOperator_Series() {
	prices, changes := stream.NewTopic("prices", serde.String, serde.Int64), stream.NewTopic("changes", serde.String, serde.Int64)
	top := stream.New("trends")
	top.Stream(prices).Process("trend", func(op *stream.Operator) *trend {
		return &trend{op.Series[int64]("prices", 2*time.Hour)} // older entries expire
	}).To(changes)

	d := streamtest.New(&testing.T{}, top)
	for i, price := range []int64{100, 104, 103, 110, 99} { // one every half an hour
		d.Send(prices, "pen", price, noon.Add(time.Duration(i)*30*time.Minute))
	}
	for _, r := range d.Received(changes) {
		fmt.Println(r.Time.Format("15:04"), r.Value)
	}
	// Output:
	// 13:00 3
	// 13:30 6
	// 14:00 -4
}

// visitCounter counts visits per user and emits the counts once a minute.
type visitCounter struct{ visits *state.Map[string, int64] }

func (c *visitCounter) Process(_ *stream.Context[int64], r stream.Record[string, int64]) error {
	n, _ := c.visits.Get(r.Key)
	c.visits.Put(r.Key, n+1)
	return nil
}

func (c *visitCounter) report(ctx *stream.TaskContext[string, int64], _ time.Time) error {
	for user, n := range c.visits.All() {
		ctx.Emit(user, n)
	}
	c.visits.Clear()
	return nil
}

func ExampleOperator_Schedule() {
	visits, perMinute := stream.NewTopic("visits", serde.String, serde.Int64), stream.NewTopic("per-minute", serde.String, serde.Int64)
	top := stream.New("visits")
	top.Stream(visits).Process("count-visits", func(op *stream.Operator) *visitCounter {
		c := &visitCounter{op.TaskMap[string, int64]("visits")}
		op.Schedule("report", time.Minute, c.report)
		return c
	}).To(perMinute)

	d := streamtest.New(&testing.T{}, top)
	for i, user := range []string{"ann", "ann", "bo", "bo"} { // the last at 12:01
		d.Send(visits, user, 1, noon.Add(time.Duration(i+1)*15*time.Second))
	}
	for _, r := range d.Received(perMinute) {
		fmt.Println(r.Time.Format("15:04"), r.Key, r.Value)
	}
	// Output:
	// 12:01 ann 2
	// 12:01 bo 2
}

// A wall-clock schedule fires even when no records arrive.
func ExampleOperator_WallSchedule() {
	visits, perMinute := stream.NewTopic("visits", serde.String, serde.Int64), stream.NewTopic("per-minute", serde.String, serde.Int64)
	top := stream.New("visits")
	top.Stream(visits).Process("count-visits", func(op *stream.Operator) *visitCounter {
		c := &visitCounter{op.TaskMap[string, int64]("visits")}
		op.WallSchedule("report", time.Minute, c.report)
		return c
	}).To(perMinute)

	d := streamtest.New(&testing.T{}, top)
	d.Send(visits, "ann", 1, noon)
	d.Sleep(time.Minute) // advances the test clock
	for _, r := range d.Received(perMinute) {
		fmt.Println(r.Key, r.Value)
	}
	// Output: ann 1
}
