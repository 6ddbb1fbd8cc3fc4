package engine

import (
	"context"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/runtime/worker"
)

// Reports collects the task reports of all workers. It asks them concurrently, so that a blocked worker delays no other.
func (ws *workerSet) Reports(ctx context.Context) []worker.TaskReport {
	workers := ws.all()
	reports := make([][]worker.TaskReport, len(workers))
	var calls sync.WaitGroup
	for i, w := range workers {
		calls.Go(func() { reports[i] = w.Reports(ctx) })
	}
	calls.Wait()
	return slices.Concat(reports...)
}
