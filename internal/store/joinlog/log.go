// Package joinlog holds the cached rows of one input of a stream-stream join.
//
// Rows are encoded and appended to pages that the garbage collector does not scan. They leave in arrival order, a page
// at a time. Row IDs increase, so one ID describes which rows are flushed, committed or written, and an index entry is
// obsolete as soon as its ID precedes the first page.
package joinlog

import (
	"math"
	"unsafe"
)

// An ID is a page number and a position in that page. No row has ID 0.
type ID uint64

const (
	rowBits   = 9
	pageRows  = 1 << rowBits
	pageBytes = 64 << 10 // a larger row gets a page of its own

	pageOverhead = int64(unsafe.Sizeof(page{})) + 16
	entryBytes   = int64(unsafe.Sizeof(entry{}))
)

// Flags describe a row.
type Flags uint8

// The flags of a row.
const (
	Matched    Flags = 1 << iota // the row needs no visit when it expires
	Copy                         // the row replaces an earlier version, so its ID does not reflect its arrival
	Superseded                   // a Copy has replaced the row
	Reference                    // the row is a Copy whose value only locates the earlier version
	Used                         // the row's value has been read before
	sorted                       // the row is in a sortedRows
)

// An entry locates a row in its page.
type entry struct {
	time     int64
	previous ID     // the previous row with the same hash
	offset   uint32 // of the row key, which the value follows
	keyLen   uint32
	sequence uint32
	flags    Flags
}

type page struct {
	first   ID
	before  int // number of rows ever appended before this page
	entries []entry
	data    []byte
	latest  int64 // greatest timestamp
	size    int64 // bytes, without decoded values

	expiring  []uint16 // rows that await a visit, by timestamp and key
	heapIndex int      // position in Log.expiring, if there are such rows

	decoded      []any // by row; nil if there are none
	decodedBytes int64
}

// A Log holds rows in arrival order, and finds them by hash and timestamp. HashOf must be set before the first Append.
type Log struct {
	// HashOf returns the hash under which the row with this key was appended.
	HashOf func(rowKey string) uint64
	// Ordered enables FirstExpiring.
	Ordered bool

	pages    []*page
	dropped  ID  // number of pages dropped
	appended int // number of rows ever appended
	newest   hashIndex
	large    map[uint64]*sortedRows // hashes with many rows
	expiring pageHeap

	bytes        int64 // of pages and large
	decodedBytes int64
}

// A Row refers to a row in a Log. It stays readable after its page is dropped.
type Row struct {
	page *page
	i    int
}

// ID returns the row's position in the log.
func (r Row) ID() ID { return r.page.first + ID(r.i) }

// Time returns the row's timestamp.
func (r Row) Time() int64 { return r.entry().time }

// Sequence returns the number that orders rows with equal key and timestamp.
func (r Row) Sequence() uint32 { return r.entry().sequence }

// Has reports whether the row has any of the flags.
func (r Row) Has(f Flags) bool { return r.entry().flags&f != 0 }

// Set adds flags to the row.
func (r Row) Set(f Flags) { r.entry().flags |= f }

// Key returns the row key. Its bytes are never overwritten, but it keeps the whole page in memory.
func (r Row) Key() string {
	e := r.entry()
	return unsafe.String(&r.page.data[e.offset], e.keyLen)
}

// Value returns the encoded row, which the caller may change in place.
func (r Row) Value() []byte {
	e, end := r.entry(), len(r.page.data)
	if r.i+1 < len(r.page.entries) {
		end = int(r.page.entries[r.i+1].offset)
	}
	return r.page.data[e.offset+e.keyLen : end : end]
}

func (r Row) entry() *entry { return &r.page.entries[r.i] }

// Bytes returns the memory that the log uses.
func (l *Log) Bytes() int64 { return l.bytes + l.decodedBytes + l.newest.bytes() }

// start returns the ID of the first row. Rows with lower IDs were dropped.
func (l *Log) start() ID { return (l.dropped + 1) << rowBits }

// End returns an ID that is greater than those of all rows so far, and not greater than that of the next row.
func (l *Log) End() ID {
	if len(l.pages) == 0 {
		return l.start()
	}
	return l.pages[len(l.pages)-1].end()
}

func (p *page) end() ID { return p.first + ID(len(p.entries)) }

// at returns a row that has not been dropped.
func (l *Log) at(id ID) Row { return Row{l.pages[(id-l.start())>>rowBits], int(id % pageRows)} }

// From returns the first row whose ID is at least id.
func (l *Log) From(id ID) (Row, bool) {
	if id = max(id, l.start()); id >= l.End() {
		return Row{}, false
	}
	r := l.at(id)
	if r.i >= len(r.page.entries) {
		r = l.at(r.page.first + pageRows)
	}
	return r, true
}

// CountFrom returns the number of rows whose IDs are at least id.
func (l *Log) CountFrom(id ID) int {
	r, ok := l.From(id)
	if !ok {
		return 0
	}
	return l.appended - r.page.before - r.i
}

// Append copies a row into the log. key must not be empty.
func (l *Log) Append(hash uint64, key, value []byte, time int64, sequence uint32, flags Flags) Row {
	p := l.pageFor(len(key) + len(value))
	r := Row{p, len(p.entries)}
	previous := l.newest.replace(hash, r.ID(), l.start())
	p.entries = append(p.entries, entry{time, previous, uint32(len(p.data)), uint32(len(key)), sequence, flags})
	p.data = append(append(p.data, key...), value...)
	p.latest = max(p.latest, time)
	l.appended++
	if len(l.large) > 0 && previous >= l.start() && l.at(previous).Has(sorted) {
		l.addSorted(l.large[hash], r)
	}
	if l.Ordered && flags&Matched == 0 {
		l.addExpiring(r)
	}
	size := pageOverhead + int64(cap(p.data)) + entryBytes*int64(cap(p.entries)) + 2*int64(cap(p.expiring))
	l.bytes, p.size = l.bytes+size-p.size, size
	return r
}

// pageFor returns a page with room for a row of n bytes.
func (l *Log) pageFor(n int) *page {
	var full *page
	if len(l.pages) > 0 {
		full = l.pages[len(l.pages)-1]
		if len(full.entries) < pageRows && len(full.data)+n <= pageBytes {
			return full
		}
	}
	p := &page{first: l.start() + ID(len(l.pages))<<rowBits, before: l.appended, latest: math.MinInt64}
	if full != nil { // the first page grows on demand, so that small stores stay small
		rows := len(full.entries)
		p.entries = make([]entry, 0, min(rows+rows/8, pageRows))
		p.data = make([]byte, 0, max(n, min(len(full.data)+len(full.data)/8, pageBytes)))
	}
	l.pages = append(l.pages, p)
	l.dropStaleDecoded()
	return p
}

// Oldest returns the ID after the first page and the page's greatest timestamp, or false if the log is empty.
func (l *Log) Oldest() (end ID, latest int64, ok bool) {
	if len(l.pages) == 0 {
		return 0, 0, false
	}
	return l.pages[0].end(), l.pages[0].latest, true
}

// DropOldest removes the first page.
func (l *Log) DropOldest() {
	p := l.pages[0]
	if len(l.large) > 0 {
		for i := range p.entries {
			if r := (Row{p, i}); r.Has(sorted) {
				l.removeSorted(r)
			}
		}
	}
	l.removeExpiring(p)
	l.dropDecoded(p)
	l.bytes -= p.size
	l.pages[0] = nil
	l.pages, l.dropped = l.pages[1:], l.dropped+1
	l.newest.shrink(l.CountFrom(0), l.start())
}
