package store

import (
	"math"

	"github.com/weirstream/weir/internal/store/keys"
)

// A Clock identifies the kind of a deadline: a TTL expiry, an event-time timer or a wall-clock timer.
type Clock byte

// The time domains. Expiry and EventTime both follow the watermark, but are scheduled separately.
const (
	Expiry    Clock = iota // TTL expiry, driven by the watermark
	EventTime              // event-time timers, driven by the watermark
	WallTime               // wall-clock timers
	numClocks
)

// A Deadline is the time at which a row expires or a timer fires.
type Deadline struct {
	Clock Clock
	At    int64 // Unix milliseconds
}

// indexBatchSize is the number of time index entries loaded at a time.
const indexBatchSize = 1000

// indexKey returns the time index key of a row: clock ‖ time ‖ row key.
func indexKey(d Deadline, rowKey string) string {
	b := make([]byte, 0, 9+len(rowKey))
	return string(append(keys.AppendTime(append(b, byte(d.Clock)), d.At), rowKey...))
}

func indexTime(entry string) int64 { return keys.DecodeTime(entry[1:]) }

// An indexCursor is the position up to which a store has loaded the rows that a range of the time index refers to.
type indexCursor struct {
	valid bool   // entries for uncached rows may exist
	from  string // lower bound of those entries
}

// rewind moves the cursor back to include the index entry of an evicted row.
func (c *indexCursor) rewind(entry string) {
	if !c.valid || entry < c.from {
		c.valid, c.from = true, entry
	}
}

// take returns the next entries below hi, at most limit, for as long as isDue holds, and moves the cursor past them. The caller must
// load their rows.
func (c *indexCursor) take(p *Partition, hi string, limit int, isDue func(entry string) bool) (entries []string, _ error) {
	next := indexCursor{}
	err := p.scan(indexKind, c.from, hi, func(k, _ []byte) (bool, error) {
		entry := string(k)
		if len(entries) >= limit || !isDue(entry) {
			next = indexCursor{true, entry}
			return false, nil
		}
		entries = append(entries, entry)
		return true, nil
	})
	if err != nil {
		return nil, err
	}
	*c = next
	return entries, nil
}

// An indexTrimmer decides when a store deletes the index entries of closed rows. They are not deleted with their rows, but in ranges.
type indexTrimmer struct {
	threshold int  // number of writes that triggers a trim
	writes    int  // entries written since the last trim
	nonEmpty  bool // Pebble may hold entries
}

// add adds an index entry to b. The entry is not read while its row is cached.
func (t *indexTrimmer) add(b *batch, entry string) error {
	t.writes, t.nonEmpty = t.writes+1, true
	return b.set(indexKind, entry, nil)
}

// foundEntries records that the index was not empty when the store was opened, which makes a trim due.
func (t *indexTrimmer) foundEntries() { t.writes, t.nonEmpty = t.threshold, true }

// begin reports whether the store must trim now. allClosed means that only closed rows are indexed.
func (t *indexTrimmer) begin(allClosed bool) bool {
	if !t.nonEmpty || t.writes < t.threshold && !allClosed {
		return false
	}
	t.writes, t.nonEmpty = 0, !allClosed
	return true
}

// defaultTrimThreshold is the number of index writes between trims. Each trim adds a range tombstone, which slows
// nearby reads.
const defaultTrimThreshold = 500

// saturatingAdd returns ms + d, capped at MaxInt64. d must not be negative.
func saturatingAdd(ms, d int64) int64 {
	if ms > math.MaxInt64-d {
		return math.MaxInt64
	}
	return ms + d
}
