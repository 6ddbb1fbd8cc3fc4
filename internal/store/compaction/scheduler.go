// Package compaction decides when Pebble may run compactions.
//
// Its types reference *pebble.DB, so no exported type of package state may lead to them: every importer would recompile
// Pebble's generic code.
package compaction

import (
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// A Scheduler is a pebble.CompactionScheduler that grants no compaction until the database is open, and then applies an
// L0Policy. Opening a corrupt database can fail after compactions have started; Pebble's default scheduler would keep
// compacting the abandoned database until the process crashes. A Scheduler serves one database and cannot be reused.
type Scheduler struct {
	db     pebble.DBForCompaction
	policy *L0Policy // nil if compactions are never delayed

	wake chan struct{}
	done chan struct{}

	granting sync.Mutex   // held while calling into Pebble; never acquired under mu
	memory   reservations // guarded by granting

	mu      sync.Mutex // guards the fields below
	open    bool
	running int
}

// NewScheduler returns a Scheduler that grants nothing until Start is called.
func NewScheduler(cache Cache) *Scheduler {
	return &Scheduler{wake: make(chan struct{}, 1), done: make(chan struct{}), memory: reservations{cache: cache}}
}

// PollInterval is how often the Scheduler rechecks delayed compactions and Pebble's concurrency limit. Pebble does not
// always signal a change of that limit.
const PollInterval = 100 * time.Millisecond

// idlePollInterval replaces PollInterval while no compaction waits; Pebble calls TrySchedule for the next one. At low rates, waking the
// process is a large part of its CPU time.
const idlePollInterval = 5 * time.Second

// Start begins granting compactions. Call it once, after the database is open. p may be nil.
func (s *Scheduler) Start(p *L0Policy) {
	s.mu.Lock()
	s.open, s.policy = true, p
	s.mu.Unlock()
	go func() {
		for {
			wait := idlePollInterval
			if s.grant() {
				wait = PollInterval
			}
			select {
			case <-s.done:
				return
			case <-time.After(wait):
			case <-s.wake:
			}
		}
	}()
}

// Register implements pebble.CompactionScheduler.
func (s *Scheduler) Register(_ int, db pebble.DBForCompaction) { s.db = db }

// Unregister implements pebble.CompactionScheduler. The database is not called after it returns.
func (s *Scheduler) Unregister() {
	s.mu.Lock()
	s.open = false
	s.mu.Unlock()
	close(s.done)
	s.granting.Lock()
	defer s.granting.Unlock()
	s.reserveMemory()
}

// TrySchedule implements pebble.CompactionScheduler. It always defers to the background goroutine, which can inspect
// the waiting compaction.
func (s *Scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s.UpdateGetAllowedWithoutPermission()
	return false, nil
}

// acquire reserves a concurrency slot and reports whether one was free.
func (s *Scheduler) acquire() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.open || s.running >= s.db.GetAllowedWithoutPermission() {
		return false
	}
	s.running++
	return true
}

// grant starts waiting compactions while concurrency slots are free and the policy allows it. It reports whether one may still wait.
func (s *Scheduler) grant() (waiting bool) {
	s.granting.Lock()
	defer s.granting.Unlock()
	defer s.reserveMemory()
	for s.acquire() {
		if wanted, c := s.db.GetWaitingCompaction(); !wanted || s.policy.shouldDelay(c) || !s.db.Schedule(s) {
			s.release()
			return wanted
		}
	}
	return true
}

// reserveMemory makes the reservations match the running compactions. The caller holds s.granting.
func (s *Scheduler) reserveMemory() {
	s.mu.Lock()
	running := s.running
	if !s.open { // the cache may be freed before the last compaction is done
		running = 0
	}
	s.mu.Unlock()
	s.memory.adjust(running)
}

func (s *Scheduler) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running--
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler.
func (s *Scheduler) UpdateGetAllowedWithoutPermission() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Started implements pebble.CompactionGrantHandle.
func (s *Scheduler) Started() {}

// MeasureCPU implements pebble.CompactionGrantHandle.
func (s *Scheduler) MeasureCPU(pebble.CompactionGoroutineKind) {}

// CumulativeStats implements pebble.CompactionGrantHandle.
func (s *Scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}

// Done implements pebble.CompactionGrantHandle.
func (s *Scheduler) Done() {
	s.release()
	s.grant()
}
