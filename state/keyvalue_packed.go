package state

import (
	"hash/maphash"
	"maps"
	"math"
	"slices"
)

// tightFor is for how many commits after an eviction rows are packed that are not used often.
const tightFor = 1000

// pack packs rows that have not been used of late, until decoded ones take no more than an eighth of the memory. Some rows are
// too large: it does not look at all of them again before there are more.
func (s *KeyValue[V]) pack() {
	s.peak = max(s.peak, len(s.rows))
	most := max(s.size()/8, s.stays+s.stays/8)
	s.stays = 0
	if s.sweep(func() bool { return s.bytes <= most }, s.stow) {
		s.stays = s.bytes
	}
	s.shrink()
}

// shrink makes anew what leads to rows, when most of them have gone: Go's maps keep their size.
func (s *KeyValue[V]) shrink() {
	const small = 1 << 12
	if s.peak < small || len(s.rows) > s.peak/4 {
		return
	}
	rows := make(map[string]*Row[V], 2*len(s.rows))
	maps.Copy(rows, s.rows)
	s.rows, s.peak = rows, len(rows)
	s.ring = slices.Clone(s.ring)
}

// stow packs a row that is to leave the cache, and reports whether it could.
func (s *KeyValue[V]) stow(r *Row[V]) bool {
	if r.Deleted || r.status.has(dirty) || int(r.size) > s.packed.size {
		return false
	}
	if r.status.has(asPacked) {
		s.packed.at(r.home - 1)[0] &^= isLent
		r.home = 0
		return true
	}
	row, err := s.encode(r)
	if err != nil { // it was encoded before: whoever writes it next will see
		return false
	}
	if r.place == 0 {
		return r.status.has(written) && s.place(r, row, 0, 0)
	}
	if !s.place(r, row, isWaiting, s.waiting.since(r)) {
		return false
	}
	s.waiting.remove(r)
	return true
}

// encoded packs a row that a barrier has just encoded, if memory is short and the row is not one that is used again and again.
// It reports whether the row has left the cache.
func (s *KeyValue[V]) encoded(commit int64, r *Row[V], row []byte) bool {
	if r.home != 0 {
		s.packed.at(r.home - 1)[0] |= isStale
	}
	hot := r.status.has(again)
	r.status &^= again
	if commit > s.tight || hot || r.Deleted {
		return false
	}
	since := commit
	if r.place != 0 {
		since = s.waiting.since(r)
	}
	if !s.place(r, row, isWaiting, since) {
		return false
	}
	if r.place != 0 {
		s.waiting.remove(r)
	}
	s.forget(r)
	s.resize(r, 0)
	return true
}

// place packs an encoded row in the slot that is lent to it, or in another.
func (s *KeyValue[V]) place(r *Row[V], row []byte, flags byte, since int64) bool {
	row = s.packed.short(row)
	if r.status.has(written) {
		flags |= isKnown
	}
	if r.home == 0 {
		return s.packed.put(r.key, row, flags, since)
	}
	at := r.home - 1
	if first := s.packed.waits(at); first < math.MaxInt64 { // the position must not pass the first change that Pebble lacks
		flags, since = flags|isWaiting, min(since, first)
	}
	if !s.packed.fits(at, r.key, row) {
		if !s.packed.put(r.key, row, flags, since) {
			return false // the slot still waits for what it holds
		}
		s.vacate(r)
		return true
	}
	s.packed.settle(at)
	s.packed.fill(at, row, flags|isUsed, since)
	r.home = 0
	return true
}

// vacate frees the slot that is lent to a row.
func (s *KeyValue[V]) vacate(r *Row[V]) {
	if r.home != 0 {
		s.packed.remove(r.home - 1)
		r.home = 0
		r.status &^= asPacked
	}
}

// unpack returns the row of a key that is packed, nil if it is not.
func (s *KeyValue[V]) unpack(key []byte) (*Row[V], error) {
	at, b := s.packed.find(key)
	if b == nil {
		s.cold = s.cold || s.packed != nil && s.packed.lost
		return nil, nil
	}
	_, row := split(b)
	r := s.newRow(key)
	if err := s.decode(r, s.packed.whole(row)); err != nil {
		s.retire(r)
		return nil, err
	}
	if b[0]&isKnown == 0 {
		r.status &^= written
	}
	if s.packed.all[at.page()].mem == nil {
		s.packed.leave(maphash.Bytes(s.packed.seed, key), at)
	} else {
		b[0] |= isLent
		r.home = at + 1
		r.status |= asPacked
	}
	s.insert(r)
	return r, nil
}

// withPacked adds the packed rows that Pebble does not hold as they are to those of the cache.
func (s *KeyValue[V]) withPacked(rows []*Row[V]) ([]*Row[V], error) {
	if s.packed.unwritten() == 0 {
		return rows, nil
	}
	var failed error
	for n := range s.packed.all {
		s.packed.each(n, func(_ spot, b []byte) {
			if b[0]&isWaiting == 0 || b[0]&isLent != 0 {
				return
			}
			key, row := split(b)
			r, err := s.load(string(key), s.packed.whole(row))
			if rows = append(rows, r); err != nil {
				failed = err
			}
		})
	}
	return rows, failed
}
