package joinfiles

import (
	"bytes"
	"math"
	"slices"
)

// A Cursor iterates over the current rows with one key prefix, by timestamp and sequence number.
type Cursor struct {
	log     *Log
	prefix  []byte
	hash    uint64
	until   int64
	sources []source // that have entries left
	last    entry    // of the last row with the prefix; its length is 0 if there was none
	err     error

	usesClusters bool
}

// A source is a position in a run, or in the tail if run is nil.
type source struct {
	run      *run
	position int
	head     entry
}

// Seek returns a cursor for the rows that have the prefix of the key from, beginning at that key and ending with the timestamp until. It
// is valid until the next call of a method of the log.
func (l *Log) Seek(from []byte, until int64) *Cursor {
	c, target := &l.cursor, l.owner.dir.entryOf(from, location{address: math.MaxInt64})
	c.log, c.hash, c.until, c.last = l, target.hash, until, entry{}
	c.prefix, c.sources = append(c.prefix[:0], from[:len(from)-keySuffixBytes]...), c.sources[:0]
	c.err = l.tail.load(&l.rows)
	c.add(source{position: countBefore(l.tail.entries, target)})
	for _, r := range l.index.runs {
		if c.err == nil && r.times.overlaps(span{target.time, until}) {
			s := source{run: r}
			s.position, c.err = r.seek(target)
			c.add(s)
		}
	}
	// A caller that asks for one timestamp usually reads one row, for which a cluster is too large.
	c.usesClusters = c.err == nil && len(c.sources) > 0 && target.time < until
	if c.usesClusters {
		l.rows.recent.reads = 0
		l.clusters.begin(c.hash, span{target.time, until})
	}
	return c
}

func (c *Cursor) add(s source) {
	if c.err == nil && c.loadHead(&s) {
		c.sources = append(c.sources, s)
	}
}

// loadHead reads the entry at the position of s, and reports whether it is in the cursor's range.
func (c *Cursor) loadHead(s *source) bool {
	switch {
	case s.run == nil && s.position < len(c.log.tail.entries):
		s.head = c.log.tail.entries[s.position]
	case s.run != nil && s.position < s.run.entries:
		s.head, c.err = s.run.at(s.position)
	default:
		return false
	}
	return c.err == nil && s.head.hash == c.hash && s.head.time <= c.until
}

// More reports whether Next may return a row or an error.
func (c *Cursor) More() bool { return len(c.sources) > 0 || c.err != nil }

// Next returns the next row, which is valid until the next call. key is nil at the end.
func (c *Cursor) Next() (key, value []byte, err error) {
	for c.err == nil && len(c.sources) > 0 {
		e := c.pop()
		if c.last.length > 0 && e.time == c.last.time && e.sequence == c.last.sequence {
			continue // a replaced version, or another prefix
		}
		key, value, err := c.read(e)
		if err != nil {
			return nil, nil, err
		}
		if key == nil || !bytes.Equal(key[:len(key)-keySuffixBytes], c.prefix) {
			continue
		}
		c.last = e
		if len(value) > 0 {
			return key, value, nil
		}
	}
	if c.usesClusters && c.err == nil {
		c.usesClusters = false
		c.log.clusters.end(c.hash, c.log.rows.recent.reads, &c.log.rows)
	}
	return nil, nil, c.err
}

func (c *Cursor) read(e entry) (key, value []byte, err error) {
	if c.usesClusters {
		key, value = c.log.clusters.find(e)
	}
	if key == nil {
		key, value, err = c.log.rows.read(location{e.address, e.length})
	}
	if c.usesClusters && key != nil {
		c.log.clusters.add(e, key, value)
	}
	return key, value, err
}

// pop takes the least entry.
func (c *Cursor) pop() entry {
	least := 0
	for i := 1; i < len(c.sources); i++ {
		if c.sources[i].head.compare(c.sources[least].head) < 0 {
			least = i
		}
	}
	s := &c.sources[least]
	e := s.head
	s.position++
	if !c.loadHead(s) {
		c.sources = slices.Delete(c.sources, least, least+1)
	}
	return e
}
