package worker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/task"
)

// evenWriter has a record every gap ms.
type evenWriter struct{ gap, read, records int64 }

func (w *evenWriter) OrderTime() int64 { return w.gap * w.read }
func (w *evenWriter) hasBacklog() bool { return w.read < w.records }

func TestSparseWriterIsDeferredButNeverStopped(t *testing.T) {
	const run = 10
	now := time.Unix(0, 0)
	a := writerAlignment{groups: map[int32]int32{2: 1}, writers: map[task.ID]*alignedWriter{}, slowest: map[int32]int64{}}
	dense, sparse, unrelated := &evenWriter{gap: 1, records: 1e6}, &evenWriter{gap: 100, records: 1e6}, &evenWriter{gap: 100, records: 1e6}
	stepping := map[task.ID]*evenWriter{{Sub: 0}: dense, {Sub: 1}: sparse, {Sub: 2}: unrelated}
	for id, w := range stepping {
		a.add(id, w, now)
	}
	rounds := func(n int, each time.Duration) (ofSparse int64) {
		before := sparse.read
		for range n {
			now = now.Add(each)
			a.update(run, now)
			for id, w := range stepping {
				if !a.isDeferred(id) {
					w.read++
					a.stepped(id, 1, now)
				}
			}
		}
		return sparse.read - before
	}
	require.EqualValues(t, 50+2*run, rounds(5100, 0))
	require.Equal(t, []int64{5100, 5100}, []int64{dense.read, unrelated.read})
	require.EqualValues(t, 5, rounds(20, maxDeferral/4), "a deferred writer gets some steps")

	delete(stepping, task.ID{Sub: 0})
	now = now.Add(maxDeferral)
	require.EqualValues(t, 100, rounds(100, 0), "a stalled writer holds back no other")
}
