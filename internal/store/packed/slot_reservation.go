package packed

import (
	"hash/maphash"
	"math"
)

// A Loan identifies a slot that is reserved for a decoded row. The slot keeps its previous contents until the loan
// ends with Put, Return, Remove or EvictPage. The zero Loan means that no slot is reserved.
type Loan uint32

func (l Loan) ref() slotRef { return slotRef(l - 1) }

// UpToDate replaces a commit number for a row that has no unwritten changes.
const UpToDate = math.MaxInt64

// An Entry is the result of Find. It is valid until the next call to the Store.
type Entry struct {
	Row      []byte // the encoded row
	InPebble bool   // Pebble may hold a version of the row
	Spilled  bool   // the row was read from the spill file
	ref      slotRef
}

// Find looks up the row of key.
func (p *Store) Find(key []byte) (Entry, bool) {
	s, slot := p.find(key)
	if slot == nil {
		return Entry{}, false
	}
	_, row := splitSlot(slot)
	return Entry{Row: p.expand(row), InPebble: slot[0]&slotInPebble != 0, Spilled: p.all[s.page()].mem == nil, ref: s}, true
}

// Lend reserves the slot that Find just returned for key. A spilled row is removed instead, and the Loan is zero.
func (p *Store) Lend(key []byte, e Entry) Loan {
	if e.Spilled {
		p.removeSpilled(maphash.Bytes(p.seed, key), e.ref)
		return 0
	}
	p.at(e.ref)[0] |= slotLent
	return Loan(e.ref + 1)
}

// Return ends the loan of a row that has not changed.
func (p *Store) Return(l Loan) { p.at(l.ref())[0] &^= slotLent }

// Remove ends a loan and deletes the packed row.
func (p *Store) Remove(l Loan) { p.remove(l.ref()) }

// MarkStale records that the decoded row was flushed with a newer value than its slot holds.
func (p *Store) MarkStale(l Loan) { p.at(l.ref())[0] |= slotStale }

// MarkWritten records that the decoded row was written to Pebble, so that its slot need not be.
func (p *Store) MarkWritten(l Loan) { p.markWritten(l.ref()) }

// Put packs an encoded row and reports whether it fit. l is the row's loan, which ends on success, or zero if key is
// not in the Store. since is the commit of the row's oldest unwritten change, or UpToDate.
func (p *Store) Put(key string, row []byte, l Loan, inPebble bool, since int64) bool {
	row = p.compress(row)
	if l != 0 { // the changelog position must not pass the oldest change that Pebble lacks
		since = min(since, p.unwrittenSince(l.ref()))
	}
	var flags byte
	if inPebble {
		flags |= slotInPebble
	}
	if since != UpToDate {
		flags |= slotUnwritten
	}
	if l != 0 && p.fits(l.ref(), key, row) {
		p.markWritten(l.ref())
		p.fill(l.ref(), row, flags|slotRecent, since)
		return true
	}
	if !p.insert(key, row, flags, since) {
		return false // a lent slot keeps its contents, which may still be unwritten
	}
	if l != 0 {
		p.Remove(l)
	}
	return true
}
