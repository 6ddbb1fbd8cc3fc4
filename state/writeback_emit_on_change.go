package state

import (
	"hash/maphash"

	"github.com/weirstream/weir/state/internal/rowcodec"
)

// TellChanges enables emit-on-change, which suppresses downstream updates that leave a row's value unchanged. Call it
// before using the store.
//
// Flush then skips its callback for a row whose value equals the last emitted value, and for the deletion of a row that
// was never emitted. This also holds across restarts. Values are compared by a 64-bit hash, kept in Row.Shown.
func (s *KeyValue[V]) TellChanges() { s.emitOnChange = true }

// TellChangesOf makes the store emit an update downstream only when a selected part of a row's value has changed. part
// receives the encoded value and returns the bytes to compare, or nil to treat the row as absent. Call it before using
// the store.
func (s *KeyValue[V]) TellChangesOf(part func(value []byte) []byte) {
	s.emitOnChange, s.comparedPart = true, part
}

// notEmitted is the Row.Shown value of a row that is absent downstream.
const notEmitted = 0

var valueHashSeed = maphash.MakeSeed()

// shouldEmit reports whether Flush should visit r, and records the value as emitted. If it had to encode the row, it
// returns the encoding.
func (w *Writeback[V]) shouldEmit(r *Row[V]) (row []byte, emit bool, err error) {
	if !w.emitOnChange {
		return nil, !(w.session && r.isMarker()), nil
	}
	hash := int64(notEmitted)
	if !r.Deleted {
		if row, err = w.encode(r); err != nil {
			return nil, false, err
		}
		hash = w.valueHash(row)
	}
	emit = hash != r.Shown
	r.Shown = hash
	return row, emit, nil
}

// valueHash returns the Row.Shown value for an encoded row.
func (w *Writeback[V]) valueHash(row []byte) int64 {
	d := rowcodec.Decoder{Rest: row}
	flags := d.Begin()
	d.Varint()
	if flags&rowcodec.HasHeaders != 0 {
		w.headers.Decode(&d)
	}
	value := d.Rest
	if w.comparedPart != nil {
		if value = w.comparedPart(value); value == nil {
			return notEmitted
		}
	}
	if h := int64(maphash.Bytes(valueHashSeed, value)); h != notEmitted {
		return h
	}
	return 1
}
