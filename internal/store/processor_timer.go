package store

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/store/rowcodec"
)

// A Timer is a durable timer with one firing time per key. Like other state, it is set, moved and canceled in the
// transaction of the current record, and it fires exactly once.
//
// Applications use it through stream.Timer.
type Timer struct {
	variable
	clock Clock
	every int64 // period of a schedule, ms; 0 for a per-key timer

	wasCanceled bool // by a record, for some key
}

// NewTimer creates a durable timer with one firing time per record key. name identifies its stored data and must be
// unique within the processor. c is EventTime to fire as the watermark advances, or WallTime to fire by the system
// clock. Applications should use stream.Operator.Timer or stream.Operator.WallTimer.
func NewTimer(name string, c Clock) *Timer {
	kind := "timer"
	if c == WallTime {
		kind = "wall-timer"
	}
	return &Timer{variable: newVariable(name, kind, "", 0), clock: c}
}

// NewSchedule creates a periodic timer that belongs to a whole task instead of a key, like a Kafka Streams punctuator.
// name identifies its stored data and must be unique within the processor. c is EventTime or WallTime. every is the
// period in milliseconds; firing times are aligned to the Unix epoch. Applications should use stream.Operator.Schedule
// or stream.Operator.WallSchedule.
func NewSchedule(name string, c Clock, every int64) *Timer {
	t := NewTimer(name, c)
	t.taskScoped, t.every = true, every
	if t.piece.Kind = "schedule"; c == WallTime {
		t.piece.Kind = "wall-schedule"
	}
	return t
}

// Arm starts the periodic timers created by [NewSchedule]. A timer that is already running is restarted only if its
// period has changed. Call Arm when a newly opened task receives its first record; time is that record's timestamp in
// Unix milliseconds.
func (s *Pieces) Arm(time int64) error {
	for _, d := range s.declared {
		t, ok := d.(*Timer)
		if !ok || t.every == 0 {
			continue
		}
		s.Begin(nil, time, time, false)
		if r := t.get(""); r == nil || r.Value.(*timerCell).period != t.every {
			t.Every(t.every)
		}
		if err := s.End(); err != nil {
			return err
		}
	}
	return nil
}

// Set schedules the timer to fire once for the record key being processed, replacing any earlier schedule for that key.
// at is the firing time in Unix milliseconds.
func (t *Timer) Set(at int64) { t.set(&timerCell{timer: t, at: at}) }

// Every makes the timer fire repeatedly for the current key, every period milliseconds, replacing any previous setting.
// period must be positive.
//
// Firing times are aligned to the Unix epoch: a period of 60,000 fires on each full minute. The first firing is the
// next such time after the current event time or, for a wall-clock timer, after the current system time.
func (t *Timer) Every(period int64) {
	t.rowKey("") // panics outside of a call
	from := t.store.time
	if t.clock == WallTime {
		from = t.store.wall
	}
	if period <= 0 {
		t.store.reject(fmt.Errorf("timer %s: invalid period %v: must be at least a millisecond",
			t.name, time.Duration(period)*time.Millisecond))
		return
	}
	t.set(&timerCell{timer: t, at: from - modulo(from, period) + period, period: period})
}

func modulo(a, b int64) int64 { return ((a % b) + b) % b }

// Cancel stops the timer from firing for the record key being processed. It does nothing if the timer is not set for
// that key.
func (t *Timer) Cancel() {
	t.noteCancel()
	t.remove("")
}

func (t *Timer) set(a *timerCell) {
	s := t.store
	if s != nil && s.firing == t && a.at <= s.firedAt {
		s.reject(fmt.Errorf("timer %s fired at %d ms and its callback set it to %d ms, which would loop forever; set a later time",
			t.name, s.firedAt, a.at))
		return
	}
	a.setAtEnd = s != nil && s.ending
	if s != nil && s.callHeaders != nil && len(*s.callHeaders) > 0 && !t.taskScoped {
		a.headers = encodeTimerHeaders(*s.callHeaders)
	}
	t.noteSet(a)
	t.put("", a)
}

func (t *Timer) entryKey(string) (any, error) { return t.name, nil }

// A timerCell is the stored value of a pending timer.
type timerCell struct {
	timer    *Timer
	at       int64 // ms
	period   int64 // ms; 0 for a one-shot timer
	setAtEnd bool  // set by a timer callback at the end of a bounded run

	// These are not stored; see Alarm.Pass.
	isRepeated bool
	passed     uint16
	setAt      uint32 // the low bits of the wall clock

	headers string // see encodeTimerHeaders
}

func (a *timerCell) encode(dst []byte) ([]byte, error) {
	dst = binary.AppendVarint(dst, a.at)
	dst = binary.AppendUvarint(dst, uint64(a.period))
	ended := byte(0)
	if a.setAtEnd {
		ended = 1
	}
	return append(append(dst, ended), a.headers...), nil
}

func (a *timerCell) inspect() any { return time.UnixMilli(a.at).UTC() }

func (a *timerCell) heapSize() int { return int(unsafe.Sizeof(*a)) + len(a.headers) }

func (a *timerCell) deadline(int64) (Deadline, bool) { return Deadline{a.timer.clock, a.at}, true }

func (t *Timer) decode(_ string, raw []byte) (cell, error) {
	d := rowcodec.Decoder{Rest: raw}
	a := &timerCell{timer: t, at: d.Varint(), period: int64(d.Uvarint())}
	a.setAtEnd = d.Byte() == 1
	a.headers = string(d.Rest)
	return a, d.Err
}

// An Alarm describes a timer that is due to fire.
type Alarm struct {
	Timer *Timer
	Key   []byte // encoded key; nil for a schedule
	At    int64  // scheduled firing time, ms
	Set   int64  // event time at which the timer was set, ms
	row   *Row[cell]

	Headers []kgo.RecordHeader // the correlation IDs and trace context of the call that set it
}

// A TimerStep says which timers of a processor fire, when its task moves from one deadline to the next. Times are in ms.
type TimerStep struct {
	At      int64 // timers up to this time fire
	Horizon int64 // time is known to pass up to here without a record; at least At
	// Periods is how many further periods up to Horizon a periodic timer fires for. If there are more, it skips to the last.
	Periods int64
	Skips   *int64 // counts those skips, unless nil
	AtEnd   bool   // the input of a bounded run has ended, so no state expires
	Last    bool   // with AtEnd: nothing upstream will send another record
}

// Ring returns the earliest timer that is due at or before now, in Unix milliseconds; ok is false if none was found. c
// selects EventTime or WallTime timers. Pass the result to [Pieces.Take] before running the timer's callback.
//
// Ring also deletes up to limit state entries that expire before that timer; forgotten is the number deleted. See
// [Pieces.Ending] for the behavior at the end of bounded input.
func (s *Pieces) Ring(c Clock, now int64, limit int) (a Alarm, ok bool, forgotten int, err error) {
	return s.RingStep(c, TimerStep{At: now, Horizon: now}, limit)
}

// RingStep is like [Pieces.Ring], for a task that fires one deadline at a time.
func (s *Pieces) RingStep(c Clock, step TimerStep, limit int) (a Alarm, ok bool, forgotten int, err error) {
	for forgotten < limit {
		timer, at, err := s.Due(c, step.At)
		if err != nil {
			return Alarm{}, false, forgotten, err
		}
		if old, err := s.expiredBefore(c, step, timer, at); err != nil {
			return Alarm{}, false, forgotten, err
		} else if old != nil {
			if err := s.Expire(old); err != nil {
				return Alarm{}, false, forgotten, err
			}
			forgotten++
			continue
		}
		if timer == nil {
			break
		}
		set := timer.Value.(*timerCell)
		if s.ending && set.setAtEnd {
			s.Dismiss(timer)
			s.deferred++
			continue
		}
		if last := set.nextFiring(step, s.ending); last > at { // skip missed periods; other timers may now come first
			if step.Skips != nil {
				*step.Skips++
			}
			timer.Value = &timerCell{timer: set.timer, at: last, period: set.period, headers: set.headers}
			s.Touch(timer)
			continue
		}
		a, err = s.alarmOf(timer)
		return a, err == nil, forgotten, err
	}
	return Alarm{}, false, forgotten, nil
}

func (s *Pieces) alarmOf(timer *Row[cell]) (Alarm, error) {
	set, key := timer.Value.(*timerCell), []byte(PieceKey(timer.key))
	if set.timer.taskScoped {
		key = nil
	}
	headers, err := decodeTimerHeaders(set.headers)
	if err != nil {
		return Alarm{}, s.wb.part.fail(fmt.Sprintf("decode the headers of timer %q", timer.key), err)
	}
	return Alarm{set.timer, key, set.at, timer.Time, timer, headers}, nil
}

// expiredBefore returns an entry that expires no later than the timer fires, or nil.
func (s *Pieces) expiredBefore(c Clock, step TimerStep, timer *Row[cell], at int64) (*Row[cell], error) {
	if c != EventTime || s.ending || step.AtEnd {
		return nil, nil
	}
	old, expires, err := s.Due(Expiry, step.At)
	if old == nil || timer != nil && at < expires {
		return nil, err
	}
	return old, err
}

// nextFiring returns the time of a due timer, after the periods that it skips.
func (a *timerCell) nextFiring(step TimerStep, ending bool) int64 {
	if a.period == 0 || ending {
		return a.at
	}
	if further := (step.Horizon - a.at) / a.period; further > step.Periods {
		return a.at + further*a.period
	}
	return a.at
}

// Take prepares the store for running the callback of a, a due timer returned by [Pieces.Ring]. It clears the timer or,
// if it is periodic, sets its next firing time.
//
// ms is the callback's event time, and now is the watermark against which TTLs are checked, both in Unix milliseconds.
// If revocable is true, [Pieces.Revoke] can roll back the callback's changes, but the timer still counts as fired.
func (s *Pieces) Take(a Alarm, ms, now int64, revocable bool) {
	set := a.row.Value.(*timerCell)
	if set.period == 0 {
		s.Remove(a.row)
	} else {
		a.row.Value = &timerCell{timer: set.timer, at: a.At + set.period, period: set.period, setAtEnd: s.ending, headers: set.headers}
		s.Touch(a.row)
	}
	s.Begin(a.Key, ms, now, revocable)
	s.firing, s.firedAt = a.Timer, a.At
}

// Ending tells the store that a run over bounded input has processed its last record. From then on, state entries no
// longer expire, and timers newly set by timer callbacks do not fire, so that the run can finish.
func (s *Pieces) Ending() { s.ending = true }

// PendingTimers reports the timers that have not fired when a run over bounded input ends. nextWall is the firing time
// of the earliest wall-clock timer in Unix milliseconds, or math.MaxInt64 if there is none. deferred is the number of
// event-time timers left unfired.
func (s *Pieces) PendingTimers() (nextWall int64, deferred int, err error) {
	first, at, err := s.Due(WallTime, math.MaxInt64)
	if first == nil {
		at = math.MaxInt64
	}
	return at, s.deferred, err
}

// NextEvent returns the watermark at which the next event-time timer or TTL expiry may be due, or MaxInt64 if there is
// none.
func (s *Pieces) NextEvent() int64 { return min(s.NextDue(EventTime), s.NextDue(Expiry)) }

// NextWall returns the time at which the next wall-clock timer may be due, or MaxInt64 if there is none.
func (s *Pieces) NextWall() int64 { return s.NextDue(WallTime) }
