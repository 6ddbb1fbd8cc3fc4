package packed

import (
	"math"
	"unsafe"

	"github.com/weirstream/weir/internal/store/keys"
)

// A WriteFunc writes a row to Pebble. stale means that the cache holds a newer flushed value.
type WriteFunc func(key string, row []byte, stale bool) error

// WriteDue writes the unwritten rows of the pages that may have changes from commit due or earlier, in key order, and
// returns their count. It handles whole pages, so the count may exceed limit.
func (p *Store) WriteDue(due int64, limit int, write WriteFunc) (int, error) {
	if p.Unwritten() == 0 {
		return 0, nil
	}
	rows := p.writeBuf
	for n := 0; n < len(p.all) && len(rows) < limit; n++ {
		if p.all[n].since <= due {
			rows = p.appendUnwritten(rows, n)
		}
	}
	return len(rows), p.writeRows(rows, write)
}

// WritePages writes the unwritten rows of the given pages, in key order.
func (p *Store) WritePages(pages []int, write WriteFunc) error {
	rows := p.writeBuf
	for _, n := range pages {
		rows = p.appendUnwritten(rows, n)
	}
	return p.writeRows(rows, write)
}

// writeRows writes rows and marks them as written. It keeps the slice for reuse.
func (p *Store) writeRows(rows []keys.Item[slotRef], write WriteFunc) error {
	p.writeBuf = rows[:0]
	keys.Sort(rows, p.key)
	for _, r := range rows {
		slot := p.at(r.Value)
		_, row := splitSlot(slot)
		if err := write(p.key(r.Value), p.expand(row), slot[0]&slotStale != 0); err != nil {
			return err
		}
		p.markWritten(r.Value)
		slot[0] |= slotInPebble
	}
	return nil
}

// EachUnwritten calls f for every unwritten row that is not lent, in unspecified order.
func (p *Store) EachUnwritten(f func(key, row []byte)) {
	p.scan(0, math.MaxInt, slotLent, f)
}

// ScanUnwritten calls f for the unwritten rows that are not stale, starting at page from. It stops at a page boundary
// after limit rows, and returns the page at which to resume and whether any remain.
func (p *Store) ScanUnwritten(from, limit int, f func(key, row []byte)) (next int, more bool) {
	return p.scan(from, limit, slotStale, f)
}

func (p *Store) scan(n, limit int, skipFlag byte, f func(key, row []byte)) (next int, more bool) {
	if p.Unwritten() == 0 {
		return n, false
	}
	for ; n < len(p.all) && limit > 0; n++ {
		if p.all[n].unwritten == 0 {
			continue
		}
		limit -= p.all[n].unwritten
		p.each(n, func(_ slotRef, b []byte) {
			if b[0]&slotUnwritten != 0 && b[0]&skipFlag == 0 {
				key, row := splitSlot(b)
				f(key, p.expand(row))
			}
		})
	}
	return n, n < len(p.all)
}

// appendUnwritten appends the unwritten rows of page n to dst.
func (p *Store) appendUnwritten(dst []keys.Item[slotRef], n int) []keys.Item[slotRef] {
	if p.all[n].unwritten == 0 {
		return dst
	}
	p.each(n, func(s slotRef, b []byte) {
		if b[0]&slotUnwritten != 0 {
			dst = append(dst, keys.Item[slotRef]{Value: s})
		}
	})
	return dst
}

// key returns the key of a slot. The string aliases the page.
func (p *Store) key(s slotRef) string {
	key := slotKey(p.at(s))
	return unsafe.String(unsafe.SliceData(key), len(key))
}
