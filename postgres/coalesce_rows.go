package postgres

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// batch coalesces records into one net change per key, because a statement may modify a row only once.
type batch struct {
	*layout
	encoder encoder
	entries []entry
	index   map[string]int // position in entries, by key
}

// entry is the net change to one row.
type entry struct {
	key     string // encoded key
	row     []byte // nil if the row ends up deleted
	removed []byte // key and version of the latest deletion, or nil
}

func newBatch(l *layout, types *pgtype.Map, records int) *batch {
	b := &batch{layout: l, encoder: encoder{types: types, fields: l.fields}, entries: make([]entry, 0, records)}
	if l.key > 0 {
		b.index = make(map[string]int, records)
	}
	return b
}

// add adds the row of the next record. For a deletion, only the key and version are used.
func (b *batch) add(row reflect.Value, deleted bool) error {
	n := len(b.fields)
	if deleted && b.key > 0 {
		n = b.deleteFields()
	}
	encoded, err := b.encoder.append(row, n)
	if err != nil {
		return err
	}
	if b.key == 0 {
		b.entries = append(b.entries, entry{row: encoded})
		return nil
	}
	key, err := b.keyOf(encoded)
	if err != nil {
		return err
	}
	at, ok := b.index[string(key)]
	if !ok {
		at = len(b.entries)
		b.entries = append(b.entries, entry{key: string(key)})
		b.index[b.entries[at].key] = at
	}
	b.fold(&b.entries[at], encoded, deleted)
	return nil
}

// keyOf returns the key of an encoded row, or an error if a key or version column is null.
func (b *batch) keyOf(row []byte) (key []byte, err error) {
	end := 0
	for i := range b.deleteFields() {
		size := valueSize(row[end:])
		if size == 4 && row[end] == 0xff {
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

// statement makes the statement that writes the batch.
func (b *batch) statement() statement {
	if len(b.entries) == 0 {
		return statement{}
	}
	if b.key > 0 { // a consistent lock order prevents deadlocks between tasks
		slices.SortFunc(b.entries, func(x, y entry) int { return strings.Compare(x.key, y.key) })
	}
	var rows, removed [][]byte
	for _, e := range b.entries {
		if e.row != nil {
			rows = append(rows, e.row)
		}
		if e.removed != nil {
			removed = append(removed, e.removed)
		}
	}
	s := statement{with: b.with(guardParams + 1), params: b.encoder.columns(rows, len(b.fields))}
	s.params = append(s.params, b.encoder.columns(removed, b.deleteFields())...)
	for i := range s.params {
		s.types = append(s.types, b.fields[i%len(b.fields)].array())
	}
	return s
}
