package store

import (
	"hash/maphash"

	"github.com/weirstream/weir/internal/store/rowcodec"
)

// Values of Row.Shown that are not hashes.
const (
	notEmitted   = 0  // the row is absent downstream
	unknownValue = -1 // any value may be downstream
)

var valueHashSeed = maphash.MakeSeed()

// shouldEmit reports whether Flush should visit r, and records the value as emitted. If it had to encode the row, it
// returns the encoding.
func (w *writeback) shouldEmit(r *rowBase) (row []byte, emit bool, err error) {
	if !w.emitOnChange {
		return nil, !(w.session && r.isMarker()), nil
	}
	row, hash, err := w.encodeAndHash(r)
	if err != nil {
		return nil, false, err
	}
	emit = hash != r.Shown
	r.Shown = hash
	return row, emit, nil
}

// beforeChange notes that a row's unflushed value is about to be replaced; see KeyValue.TellRevertedChanges.
func (w *writeback) beforeChange(r *rowBase) {
	if w.emitReverted && r.status.has(dirty) {
		w.forgetShownIfChanged(r)
	}
}

func (w *writeback) forgetShownIfChanged(r *rowBase) {
	if r.Shown == unknownValue {
		return
	}
	if _, hash, err := w.encodeAndHash(r); err != nil || hash != r.Shown { // Flush reports an error that persists
		r.Shown = unknownValue
	}
}

// encodeAndHash returns the encoding of a row, or nil if it is deleted, and its Row.Shown value.
func (w *writeback) encodeAndHash(r *rowBase) (row []byte, hash int64, err error) {
	if r.Deleted {
		return nil, notEmitted, nil
	}
	if row, err = w.encode(r); err != nil {
		return nil, 0, err
	}
	return row, w.valueHash(row), nil
}

// valueHash returns the Row.Shown value for an encoded row.
func (w *writeback) valueHash(row []byte) int64 {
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
	if h := int64(maphash.Bytes(valueHashSeed, value)); h != notEmitted && h != unknownValue {
		return h
	}
	return 1
}
