package state

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/stretchr/testify/require"
)

// A backlog is a database that wants three compactions, two at a time.
type backlog struct{ left, begun atomic.Int64 }

func (*backlog) GetAllowedWithoutPermission() int { return 2 }

func (b *backlog) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	return b.left.Load() > 0, pebble.WaitingCompaction{}
}

func (b *backlog) Schedule(pebble.CompactionGrantHandle) bool {
	b.left.Add(-1)
	b.begun.Add(1)
	return true
}

// Nothing is compacted before the database is open, whoever asks, nor once it is closed.
//
//weir:race
func TestCompactionsWaitForTheDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, db := newScheduler(), &backlog{}
		db.left.Store(3)
		s.Register(1, db)
		begun := func(want int64) {
			t.Helper()
			<-time.After(2 * grantEvery)
			synctest.Wait()
			require.Equal(t, want, db.begun.Load())
		}
		s.TrySchedule()
		begun(0)
		s.opened(nil)
		begun(2) // at a time
		s.TrySchedule()
		begun(2)
		s.Done()
		begun(3)
		s.Unregister()
		db.left.Store(1)
		s.Done()
		begun(3)
	})
}
