package joinfiles

import (
	"maps"
	"math"
	"slices"
)

// A Log is the stored rows of one join input. It belongs to one goroutine, and is unusable after a failed write.
type Log struct {
	// Tag is saved in the manifest for the caller.
	Tag int64

	owner    owner
	rows     segments
	tail     tail
	index    index
	clusters clusters
	cursor   Cursor
	floor    int64 // rows with earlier timestamps have expired
}

// An owner creates and writes the files of one log.
type owner struct {
	dir   *Dir
	name  string
	guard func(write func() error) error
}

func (o owner) write(f *file, b []byte, offset int64) error {
	return o.guard(func() error { return f.writeDurable(b, offset) })
}

// A span is a closed interval of timestamps.
type span struct{ lo, hi int64 }

var emptySpan = span{math.MaxInt64, math.MinInt64}

func (s span) union(t span) span { return span{min(s.lo, t.lo), max(s.hi, t.hi)} }

func (s span) overlaps(t span) bool { return s.lo <= t.hi && t.lo <= s.hi }

// Open returns the log that a manifest describes, or an empty one for an empty manifest. It reads no file. All writes go through guard,
// which may reject them.
func (d *Dir) Open(name string, manifest []byte, guard func(write func() error) error) (*Log, error) {
	o := owner{d, name, guard}
	l := &Log{owner: o, rows: segments{owner: o}, index: index{owner: o}, floor: math.MinInt64}
	if len(manifest) == 0 {
		return l, nil
	}
	return l, l.decodeManifest(manifest)
}

// Append adds a row. Flush must follow before rows are read or expired, and before Manifest.
func (l *Log) Append(key string, value []byte) error {
	if err := l.rows.append(key, value); err != nil {
		return err
	}
	l.tail.rows++
	if l.tail.rows < l.owner.dir.sectionEntries() && l.rows.end-l.tail.from < maxTailBytes {
		return nil
	}
	return l.seal()
}

// Flush writes the appended rows to their file, without a sync.
func (l *Log) Flush() error { return l.rows.flush() }

// seal moves the index of the tail to a file.
func (l *Log) seal() error {
	if err := l.rows.flush(); err != nil {
		return err
	}
	if err := l.tail.load(&l.rows); err != nil {
		return err
	}
	entries := l.tail.entries
	l.tail = tail{from: l.rows.end}
	return l.index.add(entries, l.floor)
}

// End returns the address of the next row. Addresses increase.
func (l *Log) End() int64 { return l.rows.end }

// Times returns the least and the greatest timestamp in the files, or false if there are no rows.
func (l *Log) Times() (lo, hi int64, ok bool) {
	all := emptySpan
	for _, s := range l.rows.list {
		all = all.union(s.times)
	}
	return all.lo, all.hi, len(l.rows.list) > 0
}

// CanExpire reports whether Expire would drop a segment.
func (l *Log) CanExpire(before int64) bool {
	return slices.ContainsFunc(l.rows.list, func(s segment) bool { return s.times.hi < before })
}

// Expire drops the files that hold only earlier timestamps. Other rows with such timestamps may or may not be found afterwards.
func (l *Log) Expire(before int64) {
	l.floor, l.cursor = before, Cursor{}
	if l.rows.expire(before) && len(l.rows.list) > 0 {
		l.tail.dropBefore(l.rows.list[0].start)
	}
	l.index.expire(before)
	if l.clusters.file == nil || l.clusters.latest < before {
		l.clusters = clusters{}
	}
	if len(l.rows.list) == 0 {
		l.tail, l.rows.recent, l.index = tail{from: l.rows.end}, window{}, index{owner: l.owner}
	}
}

// Scan calls f for the rows from an address on, in the order in which they were appended. f must not retain its arguments.
func (l *Log) Scan(from int64, f func(key, value []byte) error) error {
	return l.rows.scan(from, func(_ location, key, value []byte) error { return f(key, value) })
}

// Sorted calls f for the current rows of the logs in key order, until it returns false. It holds all keys in memory, and is meant for tests
// and audits. f must not retain value.
func Sorted(logs []*Log, f func(key string, value []byte) bool) error {
	type place struct {
		log *Log
		at  location
	}
	places := map[string]place{}
	for _, l := range logs {
		err := l.rows.scan(0, func(at location, key, _ []byte) error {
			places[string(key)] = place{l, at}
			return nil
		})
		if err != nil {
			return err
		}
	}
	for _, key := range slices.Sorted(maps.Keys(places)) {
		p := places[key]
		_, value, err := p.log.rows.read(p.at)
		if err != nil {
			return err
		}
		if len(value) > 0 && !f(key, value) {
			break
		}
	}
	return nil
}

// Bytes returns the memory that Shrink can free. It is 0 for a log that is only written.
func (l *Log) Bytes() int64 {
	return int64(entryBytes*cap(l.tail.entries)+cap(l.rows.recent.bytes)) + l.index.bytes() + l.clusters.bytes()
}

// Shrink frees about n bytes. It may change the manifest.
func (l *Log) Shrink(n int64) error {
	if n <= 0 {
		return nil
	}
	target := max(l.Bytes()-n, 0)
	l.cursor, l.rows.recent = Cursor{}, window{}
	l.clusters.shrink(target / 2)
	// The tail may take half of the remaining memory, or else a large index would cause a new file at every call.
	l.index.shrink(min(l.Bytes()-target, l.index.bytes()-(target-l.clusters.bytes())/2))
	if l.Bytes() <= target || len(l.tail.entries) == 0 {
		return nil
	}
	if l.tail.rows < 2*l.owner.dir.Limits.PageEntries && l.rows.end-l.tail.from < bufferBytes {
		l.tail.unload() // reading it again costs less than a file
		return nil
	}
	return l.seal()
}
