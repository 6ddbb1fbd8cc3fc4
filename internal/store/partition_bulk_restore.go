package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/store/keys"
)

// A Bulk restores a long changelog into a store partition. It sorts the records in memory and ingests them into Pebble
// as an sstable, which is much cheaper than write batches.
//
// A restore is safe against crashes: each sstable is durable before its changelog offset is saved, and replaying
// records is idempotent. The memtable is flushed before the first ingestion, so that a crash cannot undo an earlier
// [Partition.Clear].
type Bulk struct {
	p        *Partition
	sessions bool
	limit    int64
	data     []byte      // concatenated changes: lengths, key, value
	entries  []bulkEntry // offsets into data
	common   int         // length of the prefix shared by all keys
	first    []byte      // the first key
	largest  int         // size of the largest buffered change
	flushed  bool        // the memtable has been flushed
	key      []byte      // scratch
	replayed timedRanges // of the buffered changes
}

// A bulkEntry locates a change in Bulk.data. prefix holds the first eight key bytes after the shared prefix, which
// decide most comparisons.
type bulkEntry struct {
	prefix uint64
	at     uint32
}

const bulkEntryBytes = 16

// maxBulk limits the bytes sorted at a time. Larger sizes gain little.
const maxBulk = 64 << 20

// maxJoinBulk replaces maxBulk for a join, whose rows are appended to files without sorting.
const maxJoinBulk = 4 << 20

// Bulk returns a loader that restores changelog records into the partition by sstable ingestion. bytes is the
// approximate size of its memory buffer. sessions must be true if the partition belongs to a session window store.
func (p *Partition) Bulk(sessions bool, bytes int64) *Bulk {
	if p.desc.usesJoinFiles() {
		bytes = min(bytes, maxJoinBulk)
	}
	return &Bulk{p: p, sessions: sessions, limit: min(bytes, maxBulk)}
}

// Add buffers a copy of a changelog record. A nil value deletes the key.
func (b *Bulk) Add(key, value []byte) { b.AddAt(0, key, value) }

// AddAt is Add for a record whose offset is known, which lets the store purge its changelog sooner.
func (b *Bulk) AddAt(offset int64, key, value []byte) {
	if t, ok := timesOf(b.p, b.sessions, key, value); ok {
		b.replayed.add(timedRange{offset, t})
	}
	if len(b.entries) == 0 {
		b.first, b.common = append(b.first[:0], key...), len(key)
	}
	b.common = keys.SharedPrefixLen(b.first[:b.common], key)
	b.reserve(2*binary.MaxVarintLen32 + len(key) + len(value))
	b.entries = append(b.entries, bulkEntry{at: uint32(len(b.data))})
	b.data = binary.AppendUvarint(b.data, uint64(len(key)))
	length := uint64(0)
	if value != nil {
		length = uint64(len(value)) + 1
	}
	b.data = binary.AppendUvarint(b.data, length)
	b.data = append(append(b.data, key...), value...)
}

// reserve makes room for n more bytes in few steps. With append, the last of many steps would briefly need over twice the limit.
func (b *Bulk) reserve(n int) {
	b.largest = max(b.largest, n)
	needed := len(b.data) + n
	if needed <= cap(b.data) {
		return
	}
	size := int(b.limit)
	for size/4 >= needed {
		size /= 4
	}
	if size < needed { // the caller has not ingested a full buffer, or this change is larger than all others
		size = needed + needed/8
	}
	b.data = append(make([]byte, 0, size), b.data...)
}

// Full reports whether the buffer is about to reach its limit, so that Ingest should be called.
func (b *Bulk) Full() bool {
	return int64(len(b.data)+bulkEntryBytes*len(b.entries)+b.largest) >= b.limit
}

// change returns the key and value of an entry.
func (b *Bulk) change(e bulkEntry) (key, value []byte) {
	d := b.data[e.at:]
	keyLen, n := binary.Uvarint(d)
	d = d[n:]
	valueLen, n := binary.Uvarint(d)
	d = d[n:]
	if key = d[:keyLen]; valueLen == 0 {
		return key, nil
	}
	return key, d[keyLen : keyLen+valueLen-1]
}

// Ingest ingests the buffered changes into Pebble and then records pos, the changelog position after the last change.
// The Bulk can then be reused.
func (b *Bulk) Ingest(pos Position) error {
	if err := b.write(pos); err != nil {
		return err
	}
	b.data, b.entries, b.largest, b.replayed = b.data[:0], b.entries[:0], 0, timedRanges{}
	return nil
}

func (b *Bulk) write(pos Position) error {
	if b.p.desc.usesJoinFiles() {
		change := func(i int) (string, []byte) {
			key, value := b.change(b.entries[i])
			return string(key), value
		}
		return b.p.restoreJoin(len(b.entries), change, pos, b.replayed)
	}
	if len(b.entries) > 0 {
		if err := b.ingest(); err != nil {
			return b.p.fail("ingest restored rows", err)
		}
	}
	return b.p.newBatch().commitReplayed(pos, b.sessions, b.replayed)
}

func (b *Bulk) ingest() error {
	db := b.p.db
	if !b.flushed {
		if err := db.health.flush(pebbleOf(db).AsyncFlush); err != nil {
			return err
		}
		b.flushed = true
	}
	b.sort()
	rows, err := db.writeTable(b.writeRows)
	if err != nil {
		return err
	}
	paths := []string{rows}
	entries, err := b.indexEntries()
	if err != nil {
		return err
	}
	replaced, err := b.replacedEntries()
	if err != nil {
		return err
	}
	if len(entries)+len(replaced) > 0 {
		path, err := db.writeTable(func(w tableWriter) error { return b.writeIndex(w, entries, replaced) })
		if err != nil {
			return err
		}
		paths = append(paths, path)
	}
	return b.p.ingest(paths)
}

// sort orders the changes by key and keeps only the last change of each key.
func (b *Bulk) sort() {
	for i := range b.entries {
		key, _ := b.change(b.entries[i])
		b.entries[i].prefix = keys.Abbreviate(key, b.common)
	}
	slices.SortFunc(b.entries, func(x, y bulkEntry) int {
		if x.prefix != y.prefix {
			return cmp.Compare(x.prefix, y.prefix)
		}
		kx, _ := b.change(x)
		ky, _ := b.change(y)
		return cmp.Or(bytes.Compare(kx, ky), cmp.Compare(x.at, y.at))
	})
	kept := b.entries[:0]
	for _, e := range b.entries {
		if n := len(kept); n > 0 && kept[n-1].prefix == e.prefix {
			before, _ := b.change(kept[n-1])
			if key, _ := b.change(e); bytes.Equal(before, key) {
				kept[n-1] = e
				continue
			}
		}
		kept = append(kept, e)
	}
	b.entries = kept
}

// dbKey returns the full Pebble key, valid until the next call.
func (b *Bulk) dbKey(kind byte, key []byte) []byte {
	b.key = append(append(append(b.key[:0], b.p.prefix...), kind), key...)
	return b.key
}

func (b *Bulk) writeRows(w tableWriter) error {
	for _, e := range b.entries {
		var err error
		if key, value := b.change(e); value == nil {
			err = w.Delete(b.dbKey(rowKind, key))
		} else {
			err = w.Set(b.dbKey(rowKind, key), value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// indexEntries returns the sorted time index keys of the buffered rows.
func (b *Bulk) indexEntries() ([]string, error) {
	if !b.sessions && !b.p.desc.hasDeadlines() {
		return nil, nil
	}
	var entries []string
	for _, e := range b.entries {
		key, value := b.change(e)
		if value == nil {
			continue
		}
		entry, ok, err := b.p.indexKeyOf(b.sessions, string(key), value)
		if err != nil {
			return nil, fmt.Errorf("cannot build the time index entry for restored key %q: %w", key, err)
		}
		if ok {
			entries = append(entries, entry)
		}
	}
	slices.Sort(entries)
	return entries, nil
}

// replacedEntries returns the sorted time index keys of the stored rows that the buffered changes replace or delete.
func (b *Bulk) replacedEntries() (entries []string, err error) {
	if !b.p.hasMovingEntries(b.sessions) || engineOf(b.p.db).scansOnly { // lookups are slow in a temporary copy, which has no use for them
		return nil, nil
	}
	err = b.p.readIndex(b.sessions, func(r *indexReader) error {
		for _, e := range b.entries {
			key, _ := b.change(e)
			entry, err := r.entryOf(string(key))
			if err != nil {
				return err
			}
			if entry != "" {
				entries = append(entries, entry)
			}
		}
		return nil
	})
	slices.Sort(entries)
	return entries, err
}

// writeIndex merges two sorted lists of index entries. An entry that is in both stays.
func (b *Bulk) writeIndex(w tableWriter, added, replaced []string) (err error) {
	for err == nil && len(added)+len(replaced) > 0 {
		switch {
		case len(replaced) == 0 || (len(added) > 0 && added[0] < replaced[0]):
			err = w.Set(b.dbKey(indexKind, []byte(added[0])), nil)
			added = added[1:]
		case len(added) > 0 && added[0] == replaced[0]:
			replaced = replaced[1:]
		default:
			err = w.Delete(b.dbKey(indexKind, []byte(replaced[0])))
			replaced = replaced[1:]
		}
	}
	return err
}

// ingest ingests sstables if the lease is still held. They are durable when it returns.
func (p *Partition) ingest(paths []string) error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.held {
		return errLeaseReleased
	}
	p.closeReader()
	return p.db.health.ingest(func() error { return pebbleOf(p.db).Ingest(context.Background(), paths) })
}
