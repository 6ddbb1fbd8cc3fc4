package postgres

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// batch holds the encoded rows of one write.
type batch struct {
	*layout
	encoder encoder
	changes []change // one per record
	deletes int

	nullPatterns []nullPattern // of the deleted keys
}

// change is the row of one record.
type change struct {
	row     []byte // of a deletion, all but the key and version are null
	keySize int32  // the key is a prefix of row
	deleted bool
}

// entry is the net change to one row.
type entry struct {
	key     string // encoded key
	row     []byte // nil if the row ends up deleted
	removed []byte // key and version of the latest deletion, or nil
}

func newBatch(l *layout, types *pgtype.Map, records int) *batch {
	return &batch{layout: l, encoder: encoder{types: types, fields: l.fields}, changes: make([]change, 0, records)}
}

// add adds the row of the next record. For a deletion, only the key and version are used.
func (b *batch) add(row reflect.Value, deleted bool) error {
	n := len(b.fields)
	if deleted = deleted && b.key > 0; deleted {
		n = b.deleteFields()
		b.deletes++
	}
	encoded, err := b.encoder.append(row, n)
	if err != nil {
		return err
	}
	key, err := b.keyOf(encoded)
	if deleted {
		b.noteNulls(key)
	}
	b.changes = append(b.changes, change{encoded, int32(len(key)), deleted})
	return err
}

// rows returns the row of each record, in order.
func (b *batch) rows() [][]byte {
	rows := make([][]byte, len(b.changes))
	for i, c := range b.changes {
		rows[i] = c.row
	}
	return rows
}

// coalesce reduces the records to one net change per key, because a statement may modify a row only once. It returns
// the rows to write and those to delete first, sorted: a consistent lock order prevents deadlocks between tasks.
func (b *batch) coalesce() (rows, removed [][]byte) {
	entries, index := make([]entry, 0, len(b.changes)), make(map[string]int, len(b.changes))
	for _, c := range b.changes {
		key := c.row[:c.keySize]
		at, ok := index[string(key)]
		if !ok {
			at = len(entries)
			entries = append(entries, entry{key: string(key)})
			index[entries[at].key] = at
		}
		b.fold(&entries[at], c.row, c.deleted)
	}
	slices.SortFunc(entries, func(x, y entry) int { return strings.Compare(x.key, y.key) })
	rows = make([][]byte, 0, len(entries))
	for _, e := range entries {
		if e.row != nil {
			rows = append(rows, e.row)
		}
		if e.removed != nil {
			removed = append(removed, e.removed)
		}
	}
	return rows, removed
}

// keyOf returns the key of an encoded row, or an error if a key or version column is null.
func (b *batch) keyOf(row []byte) (key []byte, err error) {
	end := 0
	for i := range b.deleteFields() {
		size := valueSize(row[end:])
		if isNull(row[end:]) && !b.nullKeys {
			return nil, fmt.Errorf("column %s is a key or version column and must not be null", b.fields[i].column.Name)
		}
		if end += size; i < b.key {
			key = row[:end]
		}
	}
	return key, nil
}

// fold merges the next record into its entry. The result equals writing the records one by one: a stored row older than
// the latest deletion is removed, and the surviving later record is then upserted subject to its version.
func (b *batch) fold(e *entry, row []byte, deleted bool) {
	if b.version && e.row != nil && b.versionOf(row) <= b.versionOf(e.row) {
		return
	}
	if !deleted {
		e.row = row
		return
	}
	e.row = nil
	if !b.version || e.removed == nil || b.versionOf(row) > b.versionOf(e.removed) {
		e.removed = row
	}
}

// versionOf reads the version out of an encoded row.
func (b *batch) versionOf(row []byte) int64 {
	for range b.key {
		row = row[valueSize(row):]
	}
	switch value := row[4:valueSize(row)]; len(value) {
	case 2:
		return int64(int16(binary.BigEndian.Uint16(value)))
	case 4:
		return int64(int32(binary.BigEndian.Uint32(value)))
	default:
		return int64(binary.BigEndian.Uint64(value))
	}
}
