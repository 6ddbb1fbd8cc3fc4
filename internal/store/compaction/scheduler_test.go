package compaction

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"
)

// A fakeDB has a backlog of compactions and allows two at a time.
type fakeDB struct{ left, begun, reserved atomic.Int64 }

func (b *fakeDB) Reserve(n int) func() {
	b.reserved.Add(int64(n))
	return func() { b.reserved.Add(-int64(n)) }
}

func (*fakeDB) GetAllowedWithoutPermission() int { return 2 }

func (b *fakeDB) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	return b.left.Load() > 0, pebble.WaitingCompaction{}
}

func (b *fakeDB) Schedule(pebble.CompactionGrantHandle) bool {
	b.left.Add(-1)
	b.begun.Add(1)
	return true
}

//weir:race
func TestSchedulerGrantsOnlyWhileOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := &fakeDB{}
		s := NewScheduler(db)
		db.left.Store(3)
		s.Register(1, db)
		begun := func(want int64) {
			t.Helper()
			<-time.After(2 * PollInterval)
			synctest.Wait()
			require.Equal(t, want, db.begun.Load())
		}
		s.TrySchedule()
		begun(0)
		s.Start(nil)
		begun(2) // the concurrency limit
		require.EqualValues(t, bytesEach, db.reserved.Load())
		s.TrySchedule()
		begun(2)
		s.Done()
		begun(3)
		s.Unregister()
		require.Zero(t, db.reserved.Load())
		db.left.Store(1)
		s.Done()
		begun(3)
	})
}
