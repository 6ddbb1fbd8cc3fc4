package store

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/data/keyorder"
	"github.com/weirstream/weir/serde"
)

// A GlobalScanner iterates over ranges of a global table. Each scan reads a snapshot, and any number may run concurrently with each
// other and with the table's writer.
//
// It keeps a table that fits its memory limit in decoded form until the next write. It decodes the table only once the scans since the
// last write have read as many rows from Pebble, so narrow scans of a table that changes often cost at most twice as much as uncached ones.
type GlobalScanner struct {
	table                  *Global
	decodeKey, decodeValue func([]byte) (any, error)
	compare                keyorder.Compare // nil if the keys have no natural order
	hasFloatKeys           bool
	limit                  int64 // for the decoded table, in bytes

	version atomic.Pointer[globalVersion] // nil during a write, so that no scan sees older rows than a lookup before it
}

// A globalVersion stands for the rows of a global table between two writes.
type globalVersion struct {
	scanned atomic.Int64                // rows read from Pebble, and one for each scan
	claimed atomic.Bool                 // a scan has begun to decode the table
	decoded atomic.Pointer[[]globalRow] // immutable, in encoded key order; nil until then, or if the table is too large
}

// A globalRow has a decoded key. Its value is decoded only if the row belongs to a globalVersion.
type globalRow struct {
	key      keyorder.Key
	value    any
	raw      []byte
	isShared bool // it belongs to a globalVersion
}

// globalRowBytes is the approximate memory of a globalRow, apart from what its key and value refer to.
const globalRowBytes = 128

// NewGlobalScanner returns a scanner for a table with the given serdes. limit is the memory for the decoded table, in bytes.
func NewGlobalScanner[K, V any](table *Global, key serde.Serde[K], value serde.Serde[V], limit int64) *GlobalScanner {
	keyType := reflect.TypeFor[K]()
	s := &GlobalScanner{
		table: table, limit: limit, compare: keyorder.Of(keyType), hasFloatKeys: keyorder.IsFloat64(keyType, serde.Describe(key)),
		decodeKey:   func(raw []byte) (any, error) { return safeDecode(key, raw) },
		decodeValue: func(raw []byte) (any, error) { return safeDecode(value, raw) },
	}
	s.EndWrite()
	return s
}

// BeginWrite discards the decoded table. The writer must call it before it changes rows, and EndWrite afterwards.
func (s *GlobalScanner) BeginWrite() { s.version.Store(nil) }

// EndWrite allows the table to be kept in decoded form again.
func (s *GlobalScanner) EndWrite() { s.version.Store(&globalVersion{}) }

// Scan calls yield with the rows in r until it returns false. If isShared is set, other scans receive the same key and value, which must
// not be changed.
func (s *GlobalScanner) Scan(r KeyRange, yield func(key, value any, isShared bool) bool) (err error) {
	if r.err != nil {
		return s.table.part.fail("scan a range", r.err)
	}
	version := s.version.Load()
	sc := globalScan{GlobalScanner: s}
	if sc.decoded, err = s.decodedRows(version); err != nil {
		return err
	}
	if sc.decoded == nil {
		if err := sc.open(); err != nil {
			return err
		}
		defer func() { // yield may panic, and Pebble cannot close while an iterator is open
			err = errors.Join(err, sc.close())
			if version != nil {
				version.scanned.Add(sc.scanned + 1)
			}
		}()
	}
	sc.run(r, func(row globalRow) bool {
		return (row.isShared || sc.decode(&row)) && yield(row.key.Decoded, row.value, row.isShared)
	})
	return sc.err
}

// decodedRows returns the decoded table, or nil if the scan has to read Pebble.
//
// If a write begins meanwhile, the result can be newer than v. That is harmless, since only scans that overlap the write still use v.
func (s *GlobalScanner) decodedRows(v *globalVersion) (*[]globalRow, error) {
	if v == nil {
		return nil, nil
	}
	if rows := v.decoded.Load(); rows != nil {
		return rows, nil
	}
	count := s.table.Rows()
	isWorthwhile := count*globalRowBytes <= s.limit && v.scanned.Load() >= count
	if !isWorthwhile || !v.claimed.CompareAndSwap(false, true) {
		return nil, nil
	}
	sc := globalScan{GlobalScanner: s}
	if err := sc.open(); err != nil {
		return nil, err
	}
	rows, size := make([]globalRow, 0, count), int64(0)
	isComplete := sc.walk(suffixRange{}, false, func(row globalRow) bool {
		rawBytes := len(row.raw) // HeapSize samples large values, and does not follow immutable ones
		if !sc.decode(&row) {
			return false
		}
		row.isShared = true
		rows = append(rows, row)
		size += int64(globalRowBytes + 2*len(row.key.Encoded) + max(rawBytes, deepcopy.HeapSize(reflect.ValueOf(&row.value).Elem())))
		return size <= s.limit
	})
	if err := errors.Join(sc.err, sc.close()); err != nil || !isComplete {
		return nil, err
	}
	v.decoded.Store(&rows)
	return &rows, nil
}

// A globalScan reads one snapshot of a global table: the decoded table if it has one, and otherwise a Pebble iterator.
type globalScan struct {
	*GlobalScanner
	decoded *[]globalRow
	it      *pebble.Iterator // keeps its snapshot when its bounds change
	scanned int64            // rows read from it
	err     error
}

func (sc *globalScan) open() (err error) {
	if sc.it, err = iterate(sc.table.part, rowKind, "", ""); err != nil {
		return sc.table.part.storageError("read rows", err)
	}
	return nil
}

func (sc *globalScan) close() error {
	if err := sc.it.Close(); err != nil {
		return sc.table.part.storageError("read rows", err)
	}
	return nil
}

// run calls f with the rows in r, in the order of r.
func (sc *globalScan) run(r KeyRange, f func(globalRow) bool) {
	selection := keySelection{sc.compare, r.bounds, r.backward}
	switch {
	case !r.decoded:
		for _, at := range r.suffixRanges() {
			if !sc.walk(at, r.backward, f) {
				return
			}
		}
	case sc.hasFloatKeys:
		selected := func(row globalRow) bool { return !selection.admits(row.key) || f(row) }
		for _, s := range selection.floatSegments() {
			if !sc.walk(suffixRange{string(s.From), string(s.To)}, s.Descending != r.backward, selected) {
				return
			}
		}
	default:
		pass := func(add func(keyorder.Item)) bool {
			return sc.walk(suffixRange{}, false, func(row globalRow) bool {
				if selection.admits(row.key) {
					row.raw = bytes.Clone(row.raw)
					add(keyorder.Item{Key: row.key, Value: row, Bytes: len(row.key.Encoded) + len(row.raw)})
				}
				return true
			})
		}
		selection.sortInPasses(sortedEntries, pass, func(item keyorder.Item) bool { return f(item.Value.(globalRow)) })
	}
}

// walk calls f with the rows in a range of encoded keys, and reports whether it reached the end. f must not retain the raw value.
func (sc *globalScan) walk(at suffixRange, backward bool, f func(globalRow) bool) bool {
	if at.hi != "" && at.hi <= at.lo {
		return true
	}
	if sc.decoded != nil {
		return walkDecoded(*sc.decoded, at, backward, f)
	}
	p, it := sc.table.part, sc.it
	it.SetBounds(p.key(rowKind, at.lo), p.upperBound(rowKind, at.hi))
	begin, next := it.First, it.Next
	if backward {
		begin, next = it.Last, it.Prev
	}
	for ok := begin(); ok; ok = next() {
		sc.scanned++
		key := it.Key()[len(p.prefix)+1:]
		row := globalRow{key: keyorder.Key{Encoded: string(key)}}
		var err error
		if row.raw, err = it.ValueAndErr(); err != nil {
			sc.err = p.storageError("read rows", err)
			return false
		}
		if row.key.Decoded, err = sc.decodeKey(key); err != nil {
			sc.err = p.undecodable(row.key.Encoded, err)
			return false
		}
		if !f(row) {
			return false
		}
	}
	if err := it.Error(); err != nil { // the next seek would reset it
		sc.err = p.storageError("read rows", err)
	}
	return sc.err == nil
}

// decode replaces the raw value of a row with the decoded one, and reports whether it could.
func (sc *globalScan) decode(row *globalRow) bool {
	value, err := sc.decodeValue(row.raw)
	if err != nil {
		sc.err = sc.table.part.undecodable(row.key.Encoded, err)
		return false
	}
	row.value, row.raw = value, nil
	return true
}

func walkDecoded(rows []globalRow, at suffixRange, backward bool, f func(globalRow) bool) bool {
	if at.hi != "" {
		rows = rows[:rowsBefore(rows, at.hi)]
	}
	if at.lo != "" {
		rows = rows[rowsBefore(rows, at.lo):]
	}
	for i := range rows {
		if backward {
			i = len(rows) - 1 - i
		}
		if !f(rows[i]) {
			return false
		}
	}
	return true
}

func rowsBefore(rows []globalRow, key string) int {
	n, _ := slices.BinarySearchFunc(rows, key, func(row globalRow, key string) int { return strings.Compare(row.key.Encoded, key) })
	return n
}
