package task_test

import (
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// A record points into a fetch buffer of many MiB. Hundreds of tasks that each retained their last record would exhaust
// memory.
func TestTaskReleasesFetchBuffer(t *testing.T) {
	top := stream.New("app")
	top.Stream(left).GroupByKey().Count("counts").Updates().Map(func(int64) string { return "" }).To(out)
	tk := newFixture(t, top, 1).open(0, 0)
	gone := make(chan struct{})
	tk.Add("left", []*kgo.Record{fetched(gone)}, 1)
	run(t, tk)
	commit(t, tk, 1)
	kafkatest.Eventually(t, 10*time.Second, func() error {
		runtime.GC()
		select {
		case <-gone:
			return nil
		default:
			return errors.New("the fetch is still in memory")
		}
	})
	runtime.KeepAlive(tk)
}

// fetched returns a record backed by one large buffer, and closes gone when that buffer is garbage collected.
func fetched(gone chan struct{}) *kgo.Record {
	fetch := make([]byte, 1<<20)
	runtime.AddCleanup(&fetch[0], func(gone chan struct{}) { close(gone) }, gone)
	r := rec("left", 0, 10)
	r.Key, r.Value, r.Headers = fetch[:1], fetch[1:2], []kgo.RecordHeader{{Key: "h", Value: fetch[2:3]}}
	return r
}
