package state

import "hash/maphash"

// TellChanges lets Flush show only rows whose value is another than when they
// were last shown, and deletions only of rows that were. What a row showed last is
// its committed value, so it is known after a restart too. Of it a hash of 64 bits
// is kept, in Shown: that two values of one key, one after the other, have the
// same is not to be feared. It must be called before anything else.
func (s *KeyValue[V]) TellChanges() { s.tells = true }

// TellChangesOf is TellChanges of a part of the encoded value, which part returns.
// A row of which it returns nil counts as one that is not there.
func (s *KeyValue[V]) TellChangesOf(part func(value []byte) []byte) { s.tells, s.shows = true, part }

// untold is the Shown of a row that nobody was told of.
const untold = 0

var seed = maphash.MakeSeed()

// news reports whether a row is to be shown at a barrier, and notes that it was. It returns the row's bytes, if it had to encode
// it to find out.
func (w *Writeback[V]) news(r *Row[V]) (row []byte, news bool, err error) {
	if !w.tells {
		return nil, !(w.session && r.isMarker()), nil
	}
	shown := int64(untold)
	if !r.Deleted {
		if row, err = w.encode(r); err != nil {
			return nil, false, err
		}
		shown = w.told(row)
	}
	news = shown != r.Shown
	r.Shown = shown
	return row, news, nil
}

// told is what Shown is of an encoded row.
func (w *Writeback[V]) told(row []byte) int64 {
	d := decoder{b: row}
	flags := d.begin()
	d.varint()
	if flags&hasHeaders != 0 {
		w.memo.headers(&d)
	}
	value := d.b
	if w.shows != nil {
		if value = w.shows(value); value == nil {
			return untold
		}
	}
	if h := int64(maphash.Bytes(seed, value)); h != untold {
		return h
	}
	return 1
}
