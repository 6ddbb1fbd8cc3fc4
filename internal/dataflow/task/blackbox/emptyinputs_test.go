package task_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// An input is reported while its partition has no records, unless it has an idle timeout.
func TestEmptyInputs(t *testing.T) {
	merged := func(s watermark.Strategy) *task.Task {
		top := stream.New("app")
		top.Stream(left, stream.Watermarks(s)).Merge(top.Stream(right, stream.Watermarks(s))).To(out)
		return newFixture(t, top, 1).open(0, 0)
	}
	topics := func(tk *task.Task) (list []string) {
		for _, in := range tk.EmptyInputs() {
			list = append(list, in.Topic)
		}
		return list
	}
	tk := merged(watermark.Strategy{})
	require.Equal(t, []string{"left", "right"}, topics(tk))
	tk.Add("left", nil, 2)
	require.Equal(t, []string{"right"}, topics(tk), "there are records that were not fetched yet")
	tk.Add("left", []*kgo.Record{rec("left", 0, 5), rec("left", 1, 6)}, 2)
	run(t, tk)
	require.Equal(t, []string{"right"}, topics(tk))
	require.Empty(t, topics(merged(watermark.Bounded(0).Idle(time.Minute))))
}
