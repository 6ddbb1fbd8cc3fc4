package verify

import (
	"encoding/binary"
	"fmt"

	"github.com/weirstream/weir/internal/store"
)

// A Row is a decoded state store row from a changelog or a database.
type Row struct {
	Key        []byte // as the key's serde encoded it
	Start      int64  // start of the window, cumulative step or session; record time for sliding windows
	Last       int64  // last timestamp of a session; for sliding windows, end of the first window that may contain the row
	Time       int64
	HasHeaders bool
	Marker     bool   // the row only records up to when the key's sessions are closed
	Value      []byte // as the value's serde encoded it
}

// DecodeRow decodes a row of the given kind of store. It follows the format specification and shares no code with the
// encoder.
func DecodeRow(kind, key string, row []byte) (Row, error) {
	r, ok := decodeKey(kind, key)
	bad := fmt.Errorf("key %q in a %s store: malformed row %q", key, kind, row)
	if !ok {
		return r, bad
	}
	if len(row) < 2 || row[0] != 1 {
		return r, bad
	}
	flags, b := row[1], row[2:]
	varint := func() int64 {
		v, n := binary.Varint(b)
		b = b[max(n, 0):]
		return v
	}
	r.Time = varint()
	if flags&1 != 0 {
		r.Last = r.Start + varint()
	}
	if flags&4 != 0 {
		varint() // the end that was last emitted
	}
	r.Marker = flags&8 != 0
	if r.HasHeaders = flags&2 != 0; r.HasHeaders {
		return r, fmt.Errorf("row %q has headers, which audits do not read", key)
	}
	r.Value = b
	return r, nil
}

func sortable(s string) int64 { return int64(binary.BigEndian.Uint64([]byte(s)) ^ 1<<63) }

// decodeKey decodes the storage key of a row.
func decodeKey(kind, key string) (r Row, ok bool) {
	r.Key = []byte(key)
	size, n := binary.Uvarint(r.Key)
	times := len(key) - n - int(min(size, uint64(len(key)))) // bytes after the length-prefixed key
	switch kind {
	case "window", store.GrowingKind: // start, then the key
		if len(key) < 8 {
			return r, false
		}
		r.Start, r.Key = sortable(key[:8]), r.Key[8:]
	case "session": // key length, key, session start
		if n <= 0 || times != 8 {
			return r, false
		}
		r.Start, r.Key = sortable(key[len(key)-8:]), r.Key[n:len(key)-8]
	case store.JoinKind: // key length, key, side, timestamp, sequence number
		if n <= 0 || times != 1+8+4 {
			return r, false
		}
		r.Start, r.Key = sortable(key[len(key)-12:len(key)-4]), r.Key[n:len(key)-times]
	case store.SlidingKind: // key length, key, timestamp and, for a partly late row, its first eligible window
		if n <= 0 || times != 8 && times != 16 {
			return r, false
		}
		r.Start, r.Last, r.Key = sortable(key[len(key)-times:]), sortable(key[len(key)-8:]), r.Key[n:len(key)-times]
	}
	return r, true
}
