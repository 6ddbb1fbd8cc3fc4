package state

import (
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// A scheduler lets Pebble run as many compactions at a time as it wants to, as Pebble's own does, but none before the database is
// open. Opening one whose files are damaged can fail after it has begun to compact them, and Pebble's scheduler would go on with that
// in a database that is given up, until the process crashes. Some had better wait longer: see patience. A scheduler serves one
// database, once.
type scheduler struct {
	db       pebble.DBForCompaction
	patience *patience // nil if nothing waits longer than it must

	poked chan struct{}
	ended chan struct{}

	granting sync.Mutex // held while Pebble is asked what it has to do; never locked under mu

	mu      sync.Mutex
	open    bool
	running int
}

func newScheduler() *scheduler {
	return &scheduler{poked: make(chan struct{}, 1), ended: make(chan struct{})}
}

// grantEvery is how often it is looked whether Pebble wants more compactions at a time than before, which it does not always say, and
// whether one has waited long enough.
const grantEvery = 100 * time.Millisecond

// opened is called once the database is open.
func (s *scheduler) opened(p *patience) {
	s.mu.Lock()
	s.open, s.patience = true, p
	s.mu.Unlock()
	go func() {
		t := time.NewTicker(grantEvery)
		defer t.Stop()
		for {
			s.grant()
			select {
			case <-s.ended:
				return
			case <-t.C:
			case <-s.poked:
			}
		}
	}()
}

// Register implements pebble.CompactionScheduler.
func (s *scheduler) Register(_ int, db pebble.DBForCompaction) { s.db = db }

// Unregister implements pebble.CompactionScheduler: nothing is asked of the database any more.
func (s *scheduler) Unregister() {
	s.mu.Lock()
	s.open = false
	s.mu.Unlock()
	close(s.ended)
	s.granting.Lock()
	defer s.granting.Unlock()
}

// TrySchedule implements pebble.CompactionScheduler. Which compaction it is about, only grant finds out.
func (s *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s.UpdateGetAllowedWithoutPermission()
	return false, nil
}

// begin takes the place of one more compaction, if there is one.
func (s *scheduler) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.open || s.running >= s.db.GetAllowedWithoutPermission() {
		return false
	}
	s.running++
	return true
}

// grant has Pebble run the compactions that it had to put off, as far as there is room.
func (s *scheduler) grant() {
	s.granting.Lock()
	defer s.granting.Unlock()
	for s.begin() {
		if wanted, c := s.db.GetWaitingCompaction(); !wanted || s.patience.waits(c) || !s.db.Schedule(s) {
			s.end()
			return
		}
	}
}

func (s *scheduler) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running--
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler.
func (s *scheduler) UpdateGetAllowedWithoutPermission() {
	select {
	case s.poked <- struct{}{}:
	default:
	}
}

// Started implements pebble.CompactionGrantHandle.
func (s *scheduler) Started() {}

// MeasureCPU implements pebble.CompactionGrantHandle.
func (s *scheduler) MeasureCPU(pebble.CompactionGoroutineKind) {}

// CumulativeStats implements pebble.CompactionGrantHandle.
func (s *scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}

// Done implements pebble.CompactionGrantHandle.
func (s *scheduler) Done() {
	s.end()
	s.grant()
}
