package joinlog

// A hashIndex maps a hash to the newest row that has it. It uses linear probing. Slots of dropped rows are not deleted;
// they disappear when the table is rebuilt.
type hashIndex struct {
	slots []slot // the length is zero or a power of two
	used  int
}

type slot struct {
	hash uint64
	row  ID // 0 if the slot is free
}

const minSlots = 8

func (x *hashIndex) bytes() int64 { return 16 * int64(len(x.slots)) }

// find returns the slot of a hash, or the free slot in which it belongs.
func (x *hashIndex) find(hash uint64) *slot {
	mask := uint64(len(x.slots) - 1)
	for i := hash; ; i++ {
		if s := &x.slots[i&mask]; s.row == 0 || s.hash == hash {
			return s
		}
	}
}

// get returns the newest row with the hash, which may have been dropped, or 0.
func (x *hashIndex) get(hash uint64) ID {
	if len(x.slots) == 0 {
		return 0
	}
	return x.find(hash).row
}

// replace makes row the newest with the hash, and returns the previous one. Rows before start were dropped.
func (x *hashIndex) replace(hash uint64, row, start ID) (previous ID) {
	if 4*x.used >= 3*len(x.slots) {
		x.rebuild(start)
	}
	s := x.find(hash)
	if previous = s.row; previous == 0 {
		x.used++
	}
	*s = slot{hash, row}
	return previous
}

// shrink frees memory if the table is much too large for the remaining rows.
func (x *hashIndex) shrink(rows int, start ID) {
	if rows == 0 {
		*x = hashIndex{}
	} else if len(x.slots) > 8*rows {
		x.rebuild(start)
	}
}

// rebuild copies the live slots to a table that is at most half full.
func (x *hashIndex) rebuild(start ID) {
	old, live, size := x.slots, 0, minSlots
	for _, s := range old {
		if s.row >= start {
			live++
		}
	}
	for size < 2*live {
		size *= 2
	}
	x.slots, x.used = make([]slot, size), live
	for _, s := range old {
		if s.row >= start {
			*x.find(s.hash) = s
		}
	}
}
