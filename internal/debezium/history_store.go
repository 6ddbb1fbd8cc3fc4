package debezium

import (
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

const (
	// deletedRetention is how long the history of a deleted key is kept at least. It follows the wall clock, because in event time a
	// replay can read one partition years ahead of another.
	deletedRetention = 30 * 24 * time.Hour

	// A sweep follows the previous one after so many records, or with the first record after so much time.
	sweepRecords  = 4096
	sweepInterval = time.Minute

	maxSwept = 2 * sweepRecords // more than the records between two sweeps can add
)

var deletedVariables = [...]string{"deleted-0", "deleted-1"}

// A historyStore has the history of each key that has a row, or had one recently.
//
// A guard has no timers, so the records of other keys remove the expired histories. Two maps take turns in receiving deleted keys, for
// twice the retention each. Halfway through a turn, the whole other map has expired, so a sweep needs no index by time.
type historyStore[K any] struct {
	live    *state.Value[keyHistory]
	deleted [len(deletedVariables)]*state.Map[K, keyHistory]

	sweptAt time.Time
	records int // since the last sweep
}

func newHistoryStore[K any](op *stream.Operator) *historyStore[K] {
	s := &historyStore[K]{live: op.Value[keyHistory]("history")}
	for i, name := range deletedVariables {
		s.deleted[i] = op.TaskMap[K, keyHistory](name)
	}
	return s
}

func turnAt(ms int64) uint64 { return uint64(ms/(2*deletedRetention.Milliseconds())) % 2 }

// take removes and returns the history of the current record's key.
func (s *historyStore[K]) take(key K) keyHistory {
	if h, ok := s.live.Get(); ok {
		s.live.Clear()
		return h
	}
	for _, m := range s.deleted {
		if h, ok := m.Get(key); ok {
			m.Delete(key)
			return h
		}
	}
	return keyHistory{}
}

func (s *historyStore[K]) put(key K, h keyHistory) {
	if h.DeletedAt == nil {
		s.live.Set(h)
	} else {
		s.deleted[turnAt(*h.DeletedAt)].Put(key, h)
	}
}

// sweep counts a record, and removes expired histories if that is due.
func (s *historyStore[K]) sweep(now time.Time) {
	s.records++
	if s.records < sweepRecords && now.Sub(s.sweptAt) < sweepInterval {
		return
	}
	s.records, s.sweptAt = 0, now
	idle, swept := s.deleted[1-turnAt(now.UnixMilli())], 0
	for key, h := range idle.All() {
		if swept == maxSwept || now.Sub(time.UnixMilli(*h.DeletedAt)) < deletedRetention {
			return
		}
		idle.Delete(key)
		swept++
	}
}
