package joinlog

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// maxChain is the number of rows with one hash that a lookup follows. Beyond it the rows are sorted, so that the cost of
// a lookup does not depend on the number of rows outside its range.
const maxChain = 12

// Find appends the current rows whose keys start with prefix and whose timestamps are in [lo, hi], by timestamp and
// sequence number. All rows with that prefix must have the given hash.
func (l *Log) Find(dst []Row, hash uint64, prefix string, lo, hi int64) []Row {
	n := len(dst)
	dst, large := l.follow(dst, hash, prefix, lo, hi)
	if large == nil {
		if len(dst)-n > 1 {
			slices.SortFunc(dst[n:], func(a, b Row) int { return positionOf(a).compare(positionOf(b)) })
		}
		return dst
	}
	block, at := large.search(position{time: lo})
	for ; block < len(large.blocks); block, at = block+1, 0 {
		for _, p := range large.blocks[block][at:] {
			if p.time > hi {
				return dst
			}
			if r := l.at(p.row); r.isCurrent(prefix) {
				dst = append(dst, r)
			}
		}
	}
	return dst
}

// Last returns the row that Find would return last for one timestamp, ignoring sequence numbers above limit.
func (l *Log) Last(hash uint64, prefix string, time int64, limit uint32) (last Row, found bool) {
	var buffer [maxChain]Row
	rows, large := l.follow(buffer[:0], hash, prefix, time, time)
	for _, r := range rows {
		if r.Sequence() <= limit && (!found || r.Sequence() > last.Sequence()) {
			last, found = r, true
		}
	}
	if large == nil {
		return last, found
	}
	for block, at := large.search(position{time, limit, math.MaxUint64}); block > 0 || at > 0; {
		if at == 0 {
			block--
			at = len(large.blocks[block])
		}
		at--
		p := large.blocks[block][at]
		if p.time != time {
			break
		}
		if r := l.at(p.row); r.isCurrent(prefix) {
			return r, true
		}
	}
	return Row{}, false
}

// follow is Find without order for a hash with few rows. For other hashes it appends nothing and returns their index.
func (l *Log) follow(dst []Row, hash uint64, prefix string, lo, hi int64) ([]Row, *sortedRows) {
	n, steps := len(dst), 0
	for id := l.newest.get(hash); id >= l.start(); steps++ {
		r := l.at(id)
		e := r.entry()
		if e.flags&sorted != 0 {
			return dst, l.large[hash]
		}
		if steps == maxChain {
			return dst[:n], l.sortChain(hash)
		}
		if lo <= e.time && e.time <= hi && r.isCurrent(prefix) {
			dst = append(dst, r)
		}
		id = e.previous
	}
	return dst, nil
}

func (r Row) isCurrent(prefix string) bool {
	return !r.Has(Superseded) && strings.HasPrefix(r.Key(), prefix)
}

// A sortedRows orders all rows with one hash. It is split into blocks, so that an insert moves few elements.
type sortedRows struct{ blocks [][]position } // no block is empty

// A position is the sort key of a row.
type position struct {
	time     int64
	sequence uint32
	row      ID
}

const (
	blockRows = 128

	// Estimates for half-full blocks.
	positionBytes   = 48
	sortedRowsBytes = 96
)

func positionOf(r Row) position { return position{r.Time(), r.Sequence(), r.ID()} }

func (p position) compare(q position) int {
	if p.time != q.time {
		return cmp.Compare(p.time, q.time)
	}
	return cmp.Or(cmp.Compare(p.sequence, q.sequence), cmp.Compare(p.row, q.row))
}

// search returns the place of the first position that is not less than p. After the end, block is len(s.blocks).
func (s *sortedRows) search(p position) (block, at int) {
	block, _ = slices.BinarySearchFunc(s.blocks, p, func(b []position, p position) int { return b[len(b)-1].compare(p) })
	if block < len(s.blocks) {
		at, _ = slices.BinarySearchFunc(s.blocks[block], p, position.compare)
	}
	return block, at
}

// sortChain indexes the rows with a hash. Append and DropOldest maintain the index until it is empty.
func (l *Log) sortChain(hash uint64) *sortedRows {
	s := &sortedRows{}
	if l.large == nil {
		l.large = map[uint64]*sortedRows{}
	}
	l.large[hash] = s
	l.bytes += sortedRowsBytes
	for id := l.newest.get(hash); id >= l.start(); id = l.at(id).entry().previous {
		l.addSorted(s, l.at(id))
	}
	return s
}

func (l *Log) addSorted(s *sortedRows, r Row) {
	r.Set(sorted)
	l.bytes += positionBytes
	p := positionOf(r)
	block, at := s.search(p)
	if block == len(s.blocks) {
		if block == 0 || len(s.blocks[block-1]) == blockRows {
			s.blocks = append(s.blocks, []position{p})
		} else {
			s.blocks[block-1] = append(s.blocks[block-1], p)
		}
		return
	}
	if b, half := s.blocks[block], blockRows/2; len(b) == blockRows {
		s.blocks[block] = b[:half]
		s.blocks = slices.Insert(s.blocks, block+1, slices.Clone(b[half:]))
		if at > half {
			block, at = block+1, at-half
		}
	}
	s.blocks[block] = slices.Insert(s.blocks[block], at, p)
}

func (l *Log) removeSorted(r Row) {
	hash := l.HashOf(r.Key())
	s := l.large[hash]
	l.bytes -= positionBytes
	block, at := s.search(positionOf(r))
	switch b := s.blocks[block]; {
	case len(b) > 1 && at == 0: // the usual case
		s.blocks[block] = b[1:]
	case len(b) > 1:
		s.blocks[block] = slices.Delete(b, at, at+1)
	case len(s.blocks) > 1:
		s.blocks = slices.Delete(s.blocks, block, block+1)
	default:
		delete(l.large, hash)
		l.bytes -= sortedRowsBytes
	}
}
