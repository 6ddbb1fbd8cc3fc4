package joinfiles

import "math/bits"

// newRing registers the file for a log's clusters. It retires the rings that exceed the new share, because an idle log would never do so.
func (d *Dir) newRing(log string) *file {
	d.mu.Lock()
	defer d.mu.Unlock()
	ring := d.addNext(log, ".cache")
	if old := d.rings[log]; old != nil {
		d.retire(log, old)
	}
	d.rings[log] = ring
	share := d.ringShare()
	for name, f := range d.rings {
		if f.size > share {
			d.retire(name, f)
		}
	}
	return ring
}

// ringShare divides Limits.RingBytes by a power of two, so that few new rings change the result. The caller holds d.mu.
func (d *Dir) ringShare() int64 { return d.Limits.RingBytes >> bits.Len(uint(len(d.rings)-1)) }

// ringLimit returns the size that a ring may have, or false if it is nil or was retired.
func (d *Dir) ringLimit(log string, ring *file) (int64, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.ringShare(), ring != nil && d.rings[log] == ring
}

// RetireRing makes the clusters of a log obsolete. The log may be in use.
func (d *Dir) RetireRing(log string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if ring := d.rings[log]; ring != nil {
		d.retire(log, ring)
	}
}
