package eventtime

// Idleness detects when a source partition is idle. A lack of records is not enough, because the broker, network or
// process may just be slow. After the idle timeout passes without records, the caller probes the high watermark with
// ListOffsets, and the partition is idle if that equals the consumer's position.
//
// Probes repeat while the partition is idle. It becomes active again when a record arrives, a probe finds unread data,
// or a probe gets no response. A paused partition is never idle, and its timeout restarts when it is resumed.
//
// The position is the offset of the next record to process; skipped transaction markers, aborted records and compacted
// offsets count as processed. All times are in milliseconds and must come from the same clock.
type Idleness struct {
	timeout      int64 // ms; 0: never idle
	now          int64 // when Observe was last called
	quietSince   int64 // start of the current period without records
	lastProbe    int64 // when the last probe of this period was sent, or None
	pendingSince int64 // when the oldest unanswered probe was sent, or None

	position int64
	moved    bool // the position has changed since the last probe
	idle     bool
}

// Probes repeat at the idle timeout, clamped to these bounds in milliseconds. The minimum also applies to early probes
// after the position moved.
const (
	minProbeInterval = 100
	maxProbeInterval = 5000
)

// NewIdleness returns a detector that decides when a source partition is idle, using the idle timeout of s. Call it
// when the partition is assigned. The timeout starts at nowMs, the current time in milliseconds.
func NewIdleness(s Strategy, nowMs int64) *Idleness {
	d := &Idleness{timeout: s.IdleMs()}
	d.restart(nowMs)
	return d
}

// restart restarts the idle timeout and invalidates outstanding probes.
func (d *Idleness) restart(nowMs int64) {
	d.now, d.quietSince, d.lastProbe, d.pendingSince, d.moved, d.idle = nowMs, nowMs, None, None, false, false
}

// Observe records the state of the partition at nowMs: its position, whether records arrived since the last call, and
// whether it is paused. It returns true if the caller should now request the end offset and pass the response to
// [Idleness.Answer]. Call it after every poll, and several times per idle timeout.
func (d *Idleness) Observe(nowMs, position int64, gotRecords, paused bool) (send bool) {
	if d.timeout == 0 {
		return false
	}
	d.moved = d.moved || position != d.position
	d.position = position
	if gotRecords || paused || nowMs < d.now { // also restart if the clock moved backward
		d.restart(nowMs)
		return false
	}
	d.now = nowMs
	if d.pendingSince != None && nowMs >= satAdd(d.pendingSince, d.interval()) {
		d.idle = false
	}
	if nowMs < d.nextProbe() {
		return false
	}
	if d.pendingSince == None {
		d.pendingSince = nowMs
	}
	d.lastProbe, d.moved = nowMs, false
	return true
}

// nextProbe returns the time at which the next probe is due.
func (d *Idleness) nextProbe() int64 {
	switch {
	case d.lastProbe == None:
		return satAdd(d.quietSince, d.timeout)
	case d.moved: // the last response is stale, even if only transaction markers were skipped
		return satAdd(d.lastProbe, minProbeInterval)
	default:
		return satAdd(d.lastProbe, d.interval())
	}
}

// interval returns the time between probes.
func (d *Idleness) interval() int64 {
	return min(max(d.timeout, minProbeInterval), maxProbeInterval)
}

// Answer processes the response to the ListOffsets request that [Idleness.Observe] asked for, and reports whether the
// partition is now idle. sentAtMs is the time just before the request was sent, endOffset is the offset that the broker
// returned, and position is the next offset to process.
//
// Responses may be delayed or reordered. Do not call Answer for a failed request; Observe schedules a retry.
func (d *Idleness) Answer(sentAtMs, endOffset, position int64) bool {
	if d.pendingSince == None || sentAtMs < d.pendingSince {
		return d.idle
	}
	d.pendingSince = None
	d.idle = endOffset == position && position == d.position // a position change since Observe may be due to records
	return d.idle
}

// Idle reports whether the partition is idle: no records arrived during the idle timeout, and the broker confirmed that
// there is nothing left to read.
func (d *Idleness) Idle() bool {
	return d.idle
}
