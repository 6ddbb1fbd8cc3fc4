package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/store/keys"
)

// rowTimes holds the latest of the timestamps that determine when some rows close, per join side. Other stores use side 0.
type rowTimes [2]int64

// timesOf returns the timestamp that determines when the row of a changelog record closes. A tombstone has none: a purge removes a prefix
// of the log, so it never removes a tombstone and keeps the row. Nor has a malformed row, which no store can open.
func timesOf[K string | []byte](p *Partition, sessions bool, key K, row []byte) (t rowTimes, ok bool) {
	if row == nil || !p.closesRows(sessions) {
		return t, false
	}
	t = rowTimes{math.MinInt64, math.MinInt64}
	switch {
	case sessions:
		var err error
		t[0], err = sessionEnd(string(key), row)
		return t, err == nil
	case p.desc.Kind == JoinKind:
		side := len(key) - joinKeySuffixLen
		if side < 0 || key[side] > 1 {
			return t, false
		}
		t[key[side]] = keys.DecodeTime(key[side+1:])
	case p.desc.Kind == SlidingKind:
		t[0] = keys.DecodeTime(key[timeOffset(string(key)):])
	default:
		t[0] = keys.DecodeTime(key)
	}
	return t, true
}

// closesRows reports whether the store's changelog is purged as its rows close.
func (p *Partition) closesRows(sessions bool) bool {
	kind := p.desc.Kind
	return sessions || kind == "window" || kind == GrowingKind || kind == SlidingKind || kind == JoinKind
}

// A timedRange is an offset range that ends where the next one begins.
type timedRange struct {
	from   int64
	latest rowTimes
}

// timedRanges divides a sequence of changelog records into a bounded number of ranges of similar length.
//
// Invariant: every row that was added has a range that begins at or before its offset, and whose times are not before the row's.
type timedRanges struct {
	list  []timedRange
	width int64 // a range takes the records up to this many offsets after its first
}

const maxTimedRanges = 256

// add appends a record, or a range of records, in log order. next.from may be too low, which only delays a purge.
func (r *timedRanges) add(next timedRange) {
	if n := len(r.list); n > 0 && next.from-r.list[n-1].from <= r.width {
		t := &r.list[n-1].latest
		*t = rowTimes{max(t[0], next.latest[0]), max(t[1], next.latest[1])}
		return
	}
	r.list = append(r.list, next)
	if all := r.list; len(all) > maxTimedRanges {
		r.list, r.width = all[:0], (next.from-all[0].from)/(maxTimedRanges/2)
		for _, g := range all {
			r.add(g)
		}
	}
}

// A replaySummary holds the row times of the offsets from start to end, which restoration or a standby replica has replayed. The store
// derives its segments from them when it opens. They are not deadlines, because only the store knows its window and grace period.
//
// It is written in the same batch as the changelog position, and deleted with the rows.
type replaySummary struct {
	start, end int64
	timedRanges
}

// A summary is stored in two rows of big-endian integers, so that most writes of a standby replica change only a few bytes.
const (
	replayHeadKey    = "replayed"         // start, end, width and the last range, if there is one
	replayEarlierKey = "replayed-earlier" // the other ranges
	tripleBytes      = 3 * 8
)

func appendTriple(b []byte, x, y, z int64) []byte {
	for _, v := range [...]int64{x, y, z} {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	return b
}

func decodeTriple(b []byte) (x, y, z int64) {
	return int64(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint64(b[8:])), int64(binary.BigEndian.Uint64(b[16:]))
}

func (s *replaySummary) encode() (head, earlier []byte) {
	all := make([]byte, 0, tripleBytes*len(s.list))
	for _, g := range s.list {
		all = appendTriple(all, g.from, g.latest[0], g.latest[1])
	}
	last := max(len(all)-tripleBytes, 0)
	return append(appendTriple(nil, s.start, s.end, s.width), all[last:]...), all[:last]
}

// loadReplaySummary returns the saved summary, or an empty one.
func loadReplaySummary(p *Partition) (s replaySummary, err error) {
	head, err := p.metadataRow(replayHeadKey, readRetention)
	if err != nil || len(head) == 0 {
		return s, err
	}
	earlier, err := p.metadataRow(replayEarlierKey, readRetention)
	if err != nil {
		return s, err
	}
	if len(head)%tripleBytes != 0 || len(earlier)%tripleBytes != 0 {
		return s, p.fail(readRetention, fmt.Errorf("the metadata in the state directory is corrupt: its rows have %d and %d bytes, "+
			"want multiples of %d; "+remedy.DeleteStateDir,
			len(head), len(earlier), tripleBytes))
	}
	s.start, s.end, s.width = decodeTriple(head)
	s.list = make([]timedRange, 0, (len(head)+len(earlier))/tripleBytes)
	for _, b := range [...][]byte{earlier, head[tripleBytes:]} {
		for ; len(b) > 0; b = b[tripleBytes:] {
			from, left, right := decodeTriple(b)
			s.list = append(s.list, timedRange{from, rowTimes{left, right}})
		}
	}
	return s, nil
}

const readRetention = "read the changelog retention metadata"

// extend records that the position moves from one offset to another, past the given rows. It may also move back.
func (s *replaySummary) extend(from, to int64, replayed []timedRange) {
	if s.end != from { // the position has moved without the summary, as it does while the store is active
		*s = replaySummary{start: from}
	}
	for _, g := range replayed {
		s.add(timedRange{max(g.from, from), g.latest})
	}
	for len(s.list) > 0 && s.list[len(s.list)-1].from >= to {
		s.list = s.list[:len(s.list)-1]
	}
	s.start, s.end = min(s.start, to), to
}

// commitReplayed commits a batch that moves the position past replayed records.
func (b *batch) commitReplayed(pos Position, sessions bool, replayed timedRanges) error {
	if b.p.closesRows(sessions) {
		if err := b.extendReplaySummary(pos.Offset, replayed.list); err != nil {
			return b.discard(err)
		}
	}
	return b.commit(&pos)
}

func (b *batch) extendReplaySummary(to int64, replayed []timedRange) error {
	b.p.mu.RLock()
	defer b.p.mu.RUnlock()
	if !b.p.held { // Pebble may be closed, and the commit fails
		return nil
	}
	from, _, err := b.p.Position()
	if err != nil || from.Offset == to {
		return err
	}
	s, err := loadReplaySummary(b.p)
	if err != nil {
		return err
	}
	_, saved := s.encode()
	s.extend(from.Offset, to, replayed)
	head, earlier := s.encode()
	if !bytes.Equal(earlier, saved) {
		if err := b.set(positionKind, replayEarlierKey, earlier); err != nil {
			return err
		}
	}
	return b.set(positionKind, replayHeadKey, head)
}
