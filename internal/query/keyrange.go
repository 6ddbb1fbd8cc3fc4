package query

import (
	"context"
	"encoding/binary"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/data/keyorder"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// Limits on the result of one scan over keys that are not stored in their order.
const (
	MaxSortedRows  = 100_000
	maxSortedBytes = 16 << 20
)

// A KeyOrder relates the order of keys to the order of their bytes. The zero value orders keys by their bytes.
type KeyOrder struct {
	signed  bool
	float   bool
	compare keyorder.Compare // nil unless keys must be decoded to be compared
	decode  func([]byte) (any, error)
}

// NewKeyOrder returns the order of keys of type t that keySerde encodes.
func NewKeyOrder(t reflect.Type, keySerde any, decode func([]byte) (any, error)) KeyOrder {
	if order := serde.OrderOf(keySerde); order != serde.Unordered {
		return KeyOrder{signed: order == serde.Signed}
	}
	return KeyOrder{float: keyorder.IsFloat64(t, serde.Describe(keySerde)), compare: keyorder.Of(t), decode: decode}
}

// NeedsDecoding reports whether ranges compare decoded keys.
func (o KeyOrder) NeedsDecoding() bool { return o.compare != nil }

// A KeyRange is the keys in [from, to), translated to byte ranges. Holders know only byte ranges, whichever release they run, so
// the querying instance filters and sorts.
type KeyRange struct {
	order    KeyOrder
	from, to any // decoded; nil if open, or if the segments are exact
	segments []segment
}

type segment struct {
	EncodedRange
	unsorted bool
}

// Between returns the range between two decoded keys; nil is no bound. It requires NeedsDecoding.
func (o KeyOrder) Between(from, to any) KeyRange {
	k := KeyRange{order: o, from: from, to: to}
	if o.float {
		for _, s := range keyorder.FloatSegments(from, to) {
			k.segments = append(k.segments, segment{EncodedRange{s.From, s.To}, s.Descending})
		}
	} else {
		k.segments = []segment{{unsorted: true}}
	}
	return k
}

// BetweenEncoded returns the range between two encoded keys; nil is no bound.
func (o KeyOrder) BetweenEncoded(from, to []byte) (k KeyRange, err error) {
	switch {
	case o.NeedsDecoding():
		var bounds [2]any
		for i, encoded := range [][]byte{from, to} {
			if encoded != nil && err == nil {
				bounds[i], err = o.decode(encoded)
			}
		}
		if err != nil {
			return k, fmt.Errorf("%w: cannot decode the start or end key of the range query: %w", ErrRejected, err)
		}
		return o.Between(bounds[0], bounds[1]), nil
	case o.signed:
		for _, s := range (EncodedRange{from, to}).SplitBySign() {
			k.segments = append(k.segments, segment{EncodedRange: s})
		}
		return k, nil
	}
	return ByteRange(from, to), nil
}

// ByteRange returns the keys whose bytes are in [from, to); nil is no bound.
func ByteRange(from, to []byte) KeyRange {
	return KeyRange{segments: []segment{{EncodedRange: EncodedRange{from, to}}}}
}

// Page returns the page of the range at r.Page. It has up to r.Limit rows, or up to sortedLimit if they had to be sorted, which
// costs a scan per page. If there are several segments, a cursor starts with the number of its segment. fetch must read with ctx, or a
// context derived from it.
func (k KeyRange) Page(ctx context.Context, r Request, sortedLimit int, fetch func(Request) (Result, error)) (a Result, err error) {
	if len(k.segments) == 0 { // the store is still queried, for its errors and for AsOf
		k = ByteRange([]byte{0}, []byte{0})
	}
	n := 0
	if len(k.segments) > 1 && len(r.Page) > 0 {
		if n, r.Page = int(r.Page[0]), r.Page[1:]; n >= len(k.segments) {
			return a, errInvalidCursor(r.Store)
		}
	}
	for {
		if r.From, r.To = k.segments[n].From, k.segments[n].To; len(r.Page) == 0 {
			r.Page = nil
		}
		if k.segments[n].unsorted {
			a, err = k.sortedPage(ctx, r, sortedLimit, fetch)
		} else {
			a, err = k.storedPage(r, fetch)
		}
		if err != nil {
			return Result{}, err
		}
		if r.Page = a.Next; len(a.Next) == 0 {
			n++
		}
		if n == len(k.segments) || len(k.segments) == 1 {
			return a, nil
		}
		if len(a.Rows) > 0 {
			a.Next = append([]byte{byte(n)}, a.Next...)
			return a, nil
		}
	}
}

// filter calls f with the rows that are in the range.
func (k KeyRange) filter(store string, rows []Row, f func(keyorder.Key, Row)) error {
	for _, row := range rows {
		key, err := k.order.decode(row.Key)
		if err != nil {
			return fmt.Errorf("store %s: cannot decode the key %q: %w", store, row.Key, err)
		}
		if (k.from == nil || k.order.compare(key, k.from) >= 0) && (k.to == nil || k.order.compare(key, k.to) < 0) {
			f(keyorder.Key{Decoded: key, Encoded: string(row.Key)}, row)
		}
	}
	return nil
}

func (k KeyRange) storedPage(r Request, fetch func(Request) (Result, error)) (Result, error) {
	a, err := fetch(r)
	if err != nil || !k.order.NeedsDecoding() {
		return a, err
	}
	var rows []Row
	err = k.filter(r.Store, a.Rows, func(_ keyorder.Key, row Row) { rows = append(rows, row) })
	a.Rows = rows
	return a, err
}

// sortedPage scans a whole segment and returns its smallest rows after the cursor. AsOf is that of the first read.
func (k KeyRange) sortedPage(ctx context.Context, r Request, limit int, fetch func(Request) (Result, error)) (result Result, err error) {
	cursor, ok := k.parseSortedCursor(r.Page)
	if !ok {
		return result, errInvalidCursor(r.Store)
	}
	batch := keyorder.Batch{Compare: k.order.compare.Total, MaxItems: limit, MaxBytes: Reserve(ctx, maxSortedBytes).Bytes}
	skip := cursor.rows
	add := func(key keyorder.Key, row Row) {
		switch {
		case cursor.rows > 0 && batch.Compare(key, cursor.key) < 0:
		case skip > 0 && key.Encoded == cursor.key.Encoded:
			skip--
		default:
			batch.Add(keyorder.Item{Key: key, Value: row, Bytes: store.Selected(row).Size()})
		}
	}
	for r.Page, r.Limit = nil, store.MaxSelected; ; {
		a, err := fetch(r)
		if err == nil {
			err = k.filter(r.Store, a.Rows, add)
		}
		if err != nil {
			return result, err
		}
		Hold(ctx, max(batch.MaxBytes*rowCopies, batch.Bytes()))
		if r.Page == nil {
			result.AsOf, result.Watermark = a.AsOf, a.Watermark
		}
		if r.Page = a.Next; len(r.Page) == 0 {
			break
		}
	}
	items, more := batch.Sorted()
	for _, item := range items {
		result.Rows = append(result.Rows, item.Value.(Row))
		if item.Key.Encoded != cursor.key.Encoded {
			cursor = sortedCursor{key: item.Key}
		}
		cursor.rows++
	}
	if more {
		result.Next = append(binary.AppendUvarint([]byte{sortedCursorTag}, cursor.rows), cursor.key.Encoded...)
	}
	return result, nil
}

// A sortedCursor is the last key returned and the number of its rows so far: several partitions may hold the same key.
type sortedCursor struct {
	key  keyorder.Key
	rows uint64
}

// sortedCursorTag starts no valid partition number, so neither kind of cursor is mistaken for the other.
const sortedCursorTag = 0xff

func (k KeyRange) parseSortedCursor(page []byte) (c sortedCursor, ok bool) {
	if len(page) == 0 {
		return c, true
	}
	rows, n := binary.Uvarint(page[1:])
	if page[0] != sortedCursorTag || n <= 0 || rows == 0 {
		return c, false
	}
	key, err := k.order.decode(page[1+n:])
	return sortedCursor{keyorder.Key{Decoded: key, Encoded: string(page[1+n:])}, rows}, err == nil
}
