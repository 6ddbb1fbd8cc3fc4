package scheduler

import (
	"time"

	"github.com/weirstream/weir/internal/data/eventtime"
)

// Due timers fire before the next record. If a round of wall-clock timers takes longer than their period, some are always
// due, and by that rule alone the task would never read input again. Timers that have run for maxWallTurn without a record in
// between therefore yield to the input for as long as they took, or until it is caught up.

// All three are in ms.
const (
	maxWallTurn   = 100
	wallWarnAfter = 5000 // of timers being due without a break
	wallWarnEvery = 60_000
)

// Timers count as slow only while they take at least one part in minSlowShare of the time.
const minSlowShare = 100

// A wallShare divides a task's time between wall-clock timers and input. All times are in ms.
type wallShare struct {
	spent      int64 // on timers since the last record
	consumed   int64 // Reader.Consumed when spent was last updated
	inputUntil int64 // before this time, available input has priority
	dueSince   int64 // since this time some timer has always been due; 0 if none is
	busy       int64 // on timers since then
	warnAt     int64
	lastDue    int64 // if not 0, the input of a bounded run had ended at this time, and later timers stay pending
}

// charge accounts for the timers that have fired since began.
func (w *wallShare) charge(s *Scheduler, began int64) {
	now := s.env.Now()
	w.busy += now - began
	w.warnOfSlowTimers(s, now)
	if consumed := s.cfg.Reader.Consumed(); consumed != w.consumed {
		w.consumed, w.spent = consumed, 0
	}
	if w.spent += now - began; w.spent < maxWallTurn {
		return
	}
	if s.merge.Watermark() == eventtime.Infinite && w.lastDue == 0 { // otherwise the run would never end
		w.lastDue = s.clock
	}
	w.inputUntil, w.spent = now+w.spent, 0
}

func (w *wallShare) warnOfSlowTimers(s *Scheduler, now int64) {
	switch {
	case s.wall.deadline > now:
		w.dueSince = 0
	case w.dueSince == 0, w.busy < (now-w.dueSince)/minSlowShare: // timers that wait for lag are overdue too
		w.dueSince, w.busy = now, 0
	case now-w.dueSince >= wallWarnAfter && now >= w.warnAt:
		w.warnAt = now + wallWarnEvery
		s.env.Log.Warn("wall-clock timers become due faster than their callbacks return, so they fire late and share the task's "+
			"time with its input", "task", s.cfg.Task, "for", time.Duration(now-w.dueSince)*time.Millisecond,
			"hint", "lengthen their period, move slow calls to MapDurable, or add partitions")
	}
}
