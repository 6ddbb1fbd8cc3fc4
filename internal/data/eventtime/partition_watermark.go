package eventtime

// Partition tracks the watermark of one source partition: the highest event time seen, minus the out-of-order bound.
type Partition struct {
	watermark int64
	high      int64 // watermark + bound; at least None + bound, so that subtracting bound cannot overflow
	bound     int64
}

// NewPartition returns a watermark tracker for one source partition, using the strategy s, which must be valid.
// committed is the initial watermark: the last one committed for the partition, or [None] if there is none.
func NewPartition(s Strategy, committed int64) *Partition {
	p := &Partition{bound: s.BoundMs()}
	p.Restore(committed)
	return p
}

// Observe advances the partition's watermark for a record with event time ts, in Unix milliseconds. The watermark never
// decreases and never reaches [Infinite]. To get the watermark that decides whether this record is late, call Watermark
// before Observe.
func (p *Partition) Observe(ts int64) {
	if ts > p.high {
		p.high = min(ts, Infinite-1)
		p.watermark = p.high - p.bound
	}
}

// Watermark returns the partition's current watermark in Unix milliseconds, or [None] if no record has been observed
// and no watermark restored.
func (p *Partition) Watermark() int64 {
	return p.watermark
}

// Restore sets the watermark to w, even if that moves it backward. Call Restore with the last committed watermark after
// a transaction aborts.
func (p *Partition) Restore(w int64) {
	p.watermark = w
	p.high = satAdd(w, p.bound)
}
