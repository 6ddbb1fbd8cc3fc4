package state

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// A Bulk restores many changes of a changelog into a partition: it sorts them in
// memory, writes them as a table and hands that to Pebble as a whole, which
// costs a fraction of what batches do.
//
// Tables and batches do not survive a crash in the order in which they were
// written. It does not matter here: a table is safe before the position that
// stands for it is written at all, and rows newer than the position are replayed
// with the same end result. Only what was cleared must stay so, for which memory
// is flushed before the first table.
type Bulk struct {
	p        *Partition
	sessions bool
	limit    int64
	data     []byte  // changes, end to end: lengths, key, value
	entries  []entry // where they are
	common   int     // the bytes that all keys begin with alike
	first    []byte  // the first key
	flushed  bool    // memory was flushed
	key      []byte  // scratch
}

// An entry is a change in data. Its prefix is the first eight bytes of its key
// that tell keys apart: most comparisons look no further.
type entry struct {
	prefix uint64
	at     uint32
}

const entryBytes = 16

// maxBulk bounds what is sorted at a time, in bytes. More gains little.
const maxBulk = 64 << 20

// Bulk returns a bulk for changes of the partition's changelog, which is full
// when they take about so many bytes. sessions says that the rows are a session
// store's.
func (p *Partition) Bulk(sessions bool, bytes int64) *Bulk {
	return &Bulk{p: p, sessions: sessions, limit: min(bytes, maxBulk)}
}

// Add takes a change, of which it keeps nothing. A nil value deletes the key.
func (b *Bulk) Add(key, value []byte) {
	if len(b.entries) == 0 {
		b.first, b.common = append(b.first[:0], key...), len(key)
	}
	b.common = sharedPrefix(b.first[:b.common], key)
	b.entries = append(b.entries, entry{at: uint32(len(b.data))})
	b.data = binary.AppendUvarint(b.data, uint64(len(key)))
	length := uint64(0)
	if value != nil {
		length = uint64(len(value)) + 1
	}
	b.data = binary.AppendUvarint(b.data, length)
	b.data = append(append(b.data, key...), value...)
}

// Full reports whether it is time for Ingest.
func (b *Bulk) Full() bool { return int64(len(b.data)+entryBytes*len(b.entries)) >= b.limit }

// change is the key and the value of an entry.
func (b *Bulk) change(e entry) (key, value []byte) {
	d := b.data[e.at:]
	keys, n := binary.Uvarint(d)
	d = d[n:]
	values, n := binary.Uvarint(d)
	d = d[n:]
	if key = d[:keys]; values == 0 {
		return key, nil
	}
	return key, d[keys : keys+values-1]
}

// Ingest hands the changes to Pebble and then writes the position after the last
// of them. The bulk can then be used again.
func (b *Bulk) Ingest(pos Position) error {
	if len(b.entries) > 0 {
		if err := b.ingest(); err != nil {
			return b.p.fail("restore in bulk", err)
		}
		b.data, b.entries = b.data[:0], b.entries[:0]
	}
	return b.p.newBatch().commit(&pos)
}

func (b *Bulk) ingest() error {
	db := b.p.db
	if !b.flushed {
		if err := db.health.wait(pebbleOf(db).Flush); err != nil {
			return err
		}
		b.flushed = true
	}
	b.sort()
	rows, err := db.writeTable(b.rows)
	if err != nil {
		return err
	}
	paths := []string{rows}
	hints, err := b.hints()
	if err != nil {
		return err
	}
	if len(hints) > 0 {
		path, err := db.writeTable(func(w table) error { return b.writeHints(w, hints) })
		if err != nil {
			return err
		}
		paths = append(paths, path)
	}
	return b.p.ingest(paths)
}

// sort orders the changes by key and drops those that later ones replace.
func (b *Bulk) sort() {
	for i := range b.entries {
		key, _ := b.change(b.entries[i])
		b.entries[i].prefix = partFrom(key, b.common)
	}
	slices.SortFunc(b.entries, func(x, y entry) int {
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

// at is a key of the database.
func (b *Bulk) at(kind byte, key []byte) []byte {
	b.key = append(append(append(b.key[:0], b.p.prefix...), kind), key...)
	return b.key
}

func (b *Bulk) rows(w table) error {
	for _, e := range b.entries {
		var err error
		if key, value := b.change(e); value == nil {
			err = w.Delete(b.at(rowKind, key))
		} else {
			err = w.Set(b.at(rowKind, key), value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// hints are those that lead to the rows among the changes, in order.
func (b *Bulk) hints() ([]string, error) {
	if !b.sessions && !b.p.desc.hasDeadlines() {
		return nil, nil
	}
	var hints []string
	for _, e := range b.entries {
		key, value := b.change(e)
		if value == nil {
			continue
		}
		hint, ok, err := b.p.hint(b.sessions, string(key), value)
		if err != nil {
			return nil, fmt.Errorf("key %q: %w", key, err)
		}
		if ok {
			hints = append(hints, hint)
		}
	}
	slices.Sort(hints)
	return hints, nil
}

func (b *Bulk) writeHints(w table, hints []string) error {
	for _, h := range hints {
		if err := w.Set(b.at(indexKind, []byte(h)), nil); err != nil {
			return err
		}
	}
	return nil
}

// ingest hands tables to Pebble while the lease is held. They are safe on disk
// when it returns.
func (p *Partition) ingest(paths []string) error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.held {
		return errors.New("its lease was given up")
	}
	p.closeReader()
	return p.db.health.wait(func() error { return pebbleOf(p.db).Ingest(context.Background(), paths) })
}

// bulkDir is where files are that belong to one process, within the database's folder.
const bulkDir = "restoring"

// scratchFile names a file for this process. Its name is one of Pebble's, so that the next process deletes it, be that of an older
// version.
func (d *DB) scratchFile(ending string) (string, error) {
	dir := d.fs.PathJoin(d.dir, bulkDir)
	return d.fs.PathJoin(dir, strconv.FormatInt(d.files.Add(1), 10)+ending), d.fs.MkdirAll(dir, 0o755)
}

// writeTable writes a table for ingest.
func (d *DB) writeTable(fill func(table) error) (path string, err error) {
	path, err = d.scratchFile(".sst")
	if err != nil {
		return "", d.health.noted(err)
	}
	f, err := d.fs.Create(path, "restore")
	if err != nil {
		return "", d.health.noted(err)
	}
	w := sstable.NewWriter(objstorageprovider.NewFileWritable(f), engineOf(d).options.MakeWriterOptions(0, pebbleOf(d).TableFormat()))
	err = fill(w)
	return path, d.health.noted(errors.Join(err, w.Close()))
}

// dropTables removes files that a process left behind when it died.
func (d *DB) dropTables() error {
	dir := d.fs.PathJoin(d.dir, bulkDir)
	names, err := d.fs.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		if err == nil && ofPebble.MatchString(name) {
			err = d.fs.Remove(d.fs.PathJoin(dir, name))
		}
	}
	return err
}
