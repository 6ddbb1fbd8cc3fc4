package state

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A Timer is one durable alarm per key. It is a piece of state as others are:
// set, moved and cancelled with the transaction of the record that does so, and
// rung once.
type Timer struct {
	piece
	clock Clock
	every int64 // ms, of a schedule
}

// NewTimer declares a Timer called name, by EventTime or WallTime. Processors
// use Operator.Timer and Operator.WallTimer.
func NewTimer(name string, c Clock) *Timer {
	kind := "timer"
	if c == WallTime {
		kind = "wall-timer"
	}
	return &Timer{piece: newPiece(name, kind, "", nil), clock: c}
}

// NewSchedule declares a Timer that is not a key's but the task's, and rings at the
// multiples of a period. Processors use Operator.Schedule and Operator.WallSchedule.
func NewSchedule(name string, c Clock, every int64) *Timer {
	t := NewTimer(name, c)
	t.task, t.every = true, every
	if t.Kind = "schedule"; c == WallTime {
		t.Kind = "wall-schedule"
	}
	return t
}

// Arm sets the schedules that are not set yet, or to another period, from an event time
// on. It is called with the first record of a task that has just begun.
func (s *Pieces) Arm(time int64) error {
	for _, d := range s.declared {
		t, ok := d.(*Timer)
		if !ok || t.every == 0 {
			continue
		}
		s.Begin(nil, time, time, false)
		if r := t.get(""); r == nil || r.Value.(*alarm).period != t.every {
			t.Every(t.every)
		}
		if err := s.End(); err != nil {
			return err
		}
	}
	return nil
}

// Set sets the alarm, or moves it.
func (t *Timer) Set(at int64) { t.set(&alarm{timer: t, at: at}) }

// Every sets the alarm to ring at the next multiple of period, and again and
// again.
func (t *Timer) Every(period int64) {
	t.rowKey("") // panics outside of a call
	from := t.store.time
	if t.clock == WallTime {
		from = t.store.wall
	}
	if period <= 0 {
		t.store.refuse(fmt.Errorf("timer %s: a period of %v: it must be at least a millisecond", t.name, time.Duration(period)*time.Millisecond))
		return
	}
	t.set(&alarm{timer: t, at: from - modulo(from, period) + period, period: period})
}

func modulo(a, b int64) int64 { return ((a % b) + b) % b }

// Cancel unsets the alarm.
func (t *Timer) Cancel() { t.remove("") }

func (t *Timer) set(a *alarm) {
	s := t.store
	if s != nil && s.ringing == t && a.at <= s.rungAt {
		s.refuse(fmt.Errorf("timer %s was set, when it rang for %d ms, to ring for %d ms: it would never end", t.name, s.rungAt, a.at))
		return
	}
	a.ended = s != nil && s.ending
	if s != nil && s.callHeaders != nil && len(*s.callHeaders) > 0 && !t.task {
		a.headers = encodeTimerHeaders(*s.callHeaders)
	}
	t.put("", a)
}

func (t *Timer) entryKey(string) (any, error) { return t.name, nil }

// An alarm is the cell of a timer that is set.
type alarm struct {
	timer  *Timer
	at     int64 // ms
	period int64 // ms; 0 for once
	ended  bool  // it was set by a timer that rang at the end of time

	headers string // see encodeTimerHeaders
}

func (a *alarm) encode(dst []byte) ([]byte, error) {
	dst = binary.AppendVarint(dst, a.at)
	dst = binary.AppendUvarint(dst, uint64(a.period))
	ended := byte(0)
	if a.ended {
		ended = 1
	}
	return append(append(dst, ended), a.headers...), nil
}

func (a *alarm) shown() any { return time.UnixMilli(a.at).UTC() }

func (a *alarm) deadline(int64) (Deadline, bool) { return Deadline{a.timer.clock, a.at}, true }

func (t *Timer) decode(_ string, raw []byte) (cell, error) {
	d := decoder{b: raw}
	a := &alarm{timer: t, at: d.varint(), period: int64(d.uvarint())}
	a.ended = d.byte() == 1
	a.headers = string(d.b)
	return a, d.err
}

// An Alarm is a timer that is due.
type Alarm struct {
	Timer *Timer
	Key   []byte // encoded; nil of a schedule
	At    int64  // ms: what it rings for
	Set   int64  // ms: the event time at which it was set
	row   *Row[cell]

	Headers []kgo.RecordHeader // the correlation IDs and trace context of the call that set it
}

// Ring returns the next timer that is due by a clock at that time or before, and
// false if none is. On the way, up to limit entries are forgotten that expire
// before it; their number is returned. At the end of time, when Ending was
// called, nothing expires, and no timer rings that a timer has set.
func (s *Pieces) Ring(c Clock, now int64, limit int) (a Alarm, ok bool, forgotten int, err error) {
	for forgotten < limit {
		timer, at, err := s.Due(c, now)
		if err != nil {
			return Alarm{}, false, forgotten, err
		}
		if old, err := s.expires(c, now, timer, at); err != nil {
			return Alarm{}, false, forgotten, err
		} else if old != nil {
			s.Remove(old)
			forgotten++
			continue
		}
		if timer == nil {
			break
		}
		set := timer.Value.(*alarm)
		if s.ending && set.ended {
			s.Dismiss(timer)
			s.deferred++
			continue
		}
		if last := set.last(now, s.ending); last > at { // others come before that
			timer.Value = &alarm{timer: set.timer, at: last, period: set.period, headers: set.headers}
			s.Touch(timer)
			continue
		}
		key := []byte(PieceKey(timer.key))
		if set.timer.task {
			key = nil
		}
		headers, err := decodeTimerHeaders(set.headers)
		if err != nil {
			return Alarm{}, false, forgotten, s.part.fail(fmt.Sprintf("decode the headers of timer %q", timer.key), err)
		}
		return Alarm{set.timer, key, at, timer.Time, timer, headers}, true, forgotten, nil
	}
	return Alarm{}, false, forgotten, nil
}

// expires returns an entry that has expired when a timer rings, if there is one.
func (s *Pieces) expires(c Clock, now int64, timer *Row[cell], at int64) (*Row[cell], error) {
	if c != EventTime || s.ending {
		return nil, nil
	}
	old, expires, err := s.Due(Expiry, now)
	if old == nil || timer != nil && at < expires {
		return nil, err
	}
	return old, err
}

// last is the last of the times that have come at which the alarm was to ring.
func (a *alarm) last(now int64, ending bool) int64 {
	if a.period == 0 || ending {
		return a.at
	}
	return a.at + (now-a.at)/a.period*a.period
}

// Take begins the call for an alarm that Ring has returned, as Begin does; ms is
// its event time. The alarm is not set any more, or set for the next time: also if the call is
// revoked.
func (s *Pieces) Take(a Alarm, ms, now int64, revocable bool) {
	set := a.row.Value.(*alarm)
	if set.period == 0 {
		s.Remove(a.row)
	} else {
		a.row.Value = &alarm{timer: set.timer, at: a.At + set.period, period: set.period, ended: s.ending, headers: set.headers}
		s.Touch(a.row)
	}
	s.Begin(a.Key, ms, now, revocable)
	s.ringing, s.rungAt = a.Timer, a.At
}

// Ending tells that time is at its end, as when a bounded run is over.
func (s *Pieces) Ending() { s.ending = true }

// PendingTimers returns what is left at the end of a bounded run: when the first wall-clock timer is due (MaxInt64 if
// none is set), and the number of event-time timers. Used by the engine; applications do not need it.
func (s *Pieces) PendingTimers() (nextWall int64, deferred int, err error) {
	first, at, err := s.Due(WallTime, math.MaxInt64)
	if first == nil {
		at = math.MaxInt64
	}
	return at, s.deferred, err
}

// NextEvent is the watermark at which Ring has something to do; MaxInt64 for
// never.
func (s *Pieces) NextEvent() int64 { return min(s.NextDue(EventTime), s.NextDue(Expiry)) }

// NextWall is the time of the engine's clock at which Ring has something to do.
func (s *Pieces) NextWall() int64 { return s.NextDue(WallTime) }
