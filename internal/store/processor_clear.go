package store

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/store/keys"
)

// clearedCollections holds the lists and maps that were cleared with more rows in Pebble than a call may load, by row key prefix.
//
// Their rows in Pebble are hidden, and only cached rows count. Flush streams a tombstone for each hidden row to the changelog, so nothing
// that reads a changelog needs to know of this. The first write to Pebble after the commit deletes the rows and forgets the collection.
type clearedCollections map[string]*clearing

type clearing struct {
	time     int64 // of the call, for the tombstones
	isLogged bool
}

// prefixOf returns the prefix of the cleared collection that a row key belongs to, or "".
func (c clearedCollections) prefixOf(rowKey string) string {
	if len(c) > 0 {
		if _, prefix, _, _ := splitVariableKey(rowKey); c[prefix] != nil {
			return prefix
		}
	}
	return ""
}

func (c clearedCollections) hides(rowKey string) bool { return c.prefixOf(rowKey) != "" }

// A deferringLog is a Changelog that may have to buffer its records until the commit.
type deferringLog interface {
	// AppendTombstones calls each, now or before the commit. That passes the keys to delete, which differ from those of all changes
	// that have been appended since the last commit.
	AppendTombstones(each func(yield func(key string)) error, time int64) error
}

// clear deletes all rows of the variable for the current key. It loads at most one batch of a scan.
func (p *variable) clear() {
	s, prefix := p.store, string(p.rowKey(""))
	if s.kv.cold && s.kv.cleared[prefix] == nil {
		more, err := s.loadBatch(prefix)
		if err != nil {
			s.fail(err)
			return
		}
		if more { // the batch becomes dirty, so the store knows that it has uncommitted changes
			s.kv.cleared[prefix] = &clearing{time: s.time}
			s.clearedInCall = append(s.clearedInCall, prefix)
		}
	}
	next := s.groups[prefix].within(prefix, keys.PrefixEnd(prefix), false)
	for r := next(); r != nil; r = next() {
		if !r.Deleted {
			s.beforeChange(typedRow[cell](r), true)
			s.kv.Remove(r)
		}
	}
}

// loadBatch caches some of the rows with a prefix that are only in Pebble, and reports whether there are more.
func (s *Pieces) loadBatch(prefix string) (more bool, err error) {
	var batch []string
	bytes := 0
	err = s.kv.eachUncached(prefix, func(key, row []byte) bool {
		if more = len(batch) == s.clearRows || bytes >= maxScanBytes; !more {
			batch, bytes = append(batch, string(key)), bytes+len(key)+len(row)
		}
		return !more
	})
	for i := 0; i < len(batch) && err == nil; i++ {
		_, err = s.kv.find([]byte(batch[i]))
	}
	return more, err
}

// eachUncached calls f with the rows with a prefix that are only in Pebble, until it returns false.
func (s *keyValue) eachUncached(prefix string, f func(key, row []byte) bool) error {
	return s.part.scan(rowKind, prefix, keys.PrefixEnd(prefix), func(key, row []byte) (bool, error) {
		return s.rows[string(key)] != nil || f(key, row), nil
	})
}

// deleteIfHidden caches and deletes a row that the current call has hidden and is about to write. A rollback, or a scan that began before
// the collection was cleared, then finds the old value.
func (s *Pieces) deleteIfHidden(key []byte) error {
	if len(s.clearedInCall) == 0 || s.kv.rows[string(key)] != nil {
		return nil
	}
	if !slices.ContainsFunc(s.clearedInCall, func(prefix string) bool { return strings.HasPrefix(string(key), prefix) }) {
		return nil
	}
	r, err := typedResult[cell](s.kv.loadRow(key))
	if r == nil {
		return err
	}
	s.logUndo(r, true)
	for _, sc := range s.scans {
		if !sc.onlyCached {
			sc.beforeChange(r, true)
		}
	}
	s.Remove(r)
	return nil
}

// Flush is [Writeback.Flush], which also appends the tombstones of cleared lists and maps.
func (s *Pieces) Flush(commit int64, visit func(*Row[cell]) error) error {
	if err := s.KeyValue.Flush(commit, visit); err != nil || len(s.kv.cleared) == 0 {
		return err
	}
	for _, prefix := range slices.Sorted(maps.Keys(s.kv.cleared)) {
		if c := s.kv.cleared[prefix]; !c.isLogged {
			c.isLogged = true
			if err := s.kv.logHidden(prefix, c.time); err != nil {
				return err
			}
		}
	}
	return nil
}

// logHidden appends the tombstones of the hidden rows with a prefix. A cached row has its own record.
func (s *keyValue) logHidden(prefix string, time int64) error {
	each := func(yield func(key string)) error {
		return s.eachUncached(prefix, func(key, _ []byte) bool {
			yield(string(key))
			return true
		})
	}
	if log, ok := s.log.(deferringLog); ok {
		return log.AppendTombstones(each, time)
	}
	return each(func(key string) { s.log.Append(key, nil, time) })
}

// deleteHidden adds the deletion of all hidden rows to b. It must precede the writes of newer rows.
func (s *keyValue) deleteHidden(b *batch) error {
	for prefix := range s.cleared {
		if name, _, _ := strings.Cut(prefix, "\x00"); s.part.desc.Pieces[name].TTL > 0 {
			if err := s.deleteIndexEntries(b, prefix); err != nil {
				return err
			}
		}
		if err := b.deleteRange(rowKind, prefix, keys.PrefixEnd(prefix)); err != nil {
			return err
		}
	}
	clear(s.cleared)
	return nil
}

// deleteIndexEntries deletes the time index entries of the rows with a prefix.
func (s *keyValue) deleteIndexEntries(b *batch, prefix string) error {
	return s.part.scan(rowKind, prefix, keys.PrefixEnd(prefix), func(key, row []byte) (bool, error) {
		entry, isIndexed, err := s.part.indexKeyOf(false, string(key), row)
		if err != nil {
			return false, s.part.undecodable(string(key), err)
		}
		if r := s.rows[string(key)]; r != nil && r.due != nil {
			r.due.indexed = false // it is unwritten, and gets a new entry when that changes
		}
		if isIndexed {
			if err := b.delete(indexKind, entry); err != nil {
				return false, err
			}
		}
		return true, b.commitIfFull()
	})
}
