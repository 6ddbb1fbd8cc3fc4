package joinfiles

import "slices"

// A tail is the index of the rows that no run covers. It is built from the segments when a lookup or a new run needs it. So it needs no
// recovery, and takes no memory in a standby replica, or in a join whose rows are all cached.
type tail struct {
	from int64 // address of its first row
	rows int

	entries  []entry // sorted
	loadedTo int64   // address up to which rows are in entries
}

// maxTailBytes limits what the first lookup after a restart must read.
const maxTailBytes = 8 << 20

// load adds the entries of the rows that were appended since the last call.
func (t *tail) load(rows *segments) error {
	from := max(t.from, t.loadedTo)
	if from == rows.end {
		return nil
	}
	added := make([]entry, 0, t.rows-len(t.entries))
	err := rows.scan(from, func(at location, key, _ []byte) error {
		added = append(added, rows.owner.dir.entryOf(key, at))
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortFunc(added, entry.compare)
	t.entries = mergeInto(t.entries, added)
	t.rows, t.loadedTo = len(t.entries), rows.end
	return nil
}

// dropBefore forgets the loaded entries below an address, whose segments have expired.
func (t *tail) dropBefore(address int64) {
	if address <= t.from {
		return
	}
	loaded := len(t.entries)
	t.entries = slices.DeleteFunc(t.entries, func(e entry) bool { return e.address < address })
	t.from, t.rows = address, t.rows-(loaded-len(t.entries))
}

func (t *tail) unload() { t.entries, t.loadedTo = nil, 0 }

// mergeInto merges two sorted lists. It moves the entries of the first in blocks, because the second is usually much shorter.
func mergeInto(entries, added []entry) []entry {
	end := len(entries)
	if end == 0 {
		return added
	}
	entries = append(entries, added...)
	for i, e := range slices.Backward(added) {
		at := countBefore(entries[:end], e)
		copy(entries[at+i+1:], entries[at:end])
		entries[at+i], end = e, at
	}
	return entries
}

// countBefore returns the number of sorted entries that are less than e.
func countBefore(entries []entry, e entry) int {
	lo, hi := 0, len(entries)
	for lo < hi {
		middle := (lo + hi) / 2
		if m := &entries[middle]; m.hash < e.hash || (m.hash == e.hash && m.compare(e) < 0) {
			lo = middle + 1
		} else {
			hi = middle
		}
	}
	return lo
}
