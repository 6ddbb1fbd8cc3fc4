package store

import (
	"errors"
	"fmt"
	"iter"
	"reflect"

	"github.com/weirstream/weir/internal/data/keyorder"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/serde"
)

// A MapRange selects the entries of a [Map] or a global table whose keys lie between optional bounds. state.MapRange has the rules for
// bounds.
type MapRange[K, V any] struct {
	source RangeSource[K, V]
	key    serde.Serde[K]
	keys   KeyRange
}

// A RangeSource holds the entries that a MapRange selects from.
type RangeSource[K, V any] interface {
	// EachInRange calls yield with a copy of each entry in r, from a snapshot. An error stops the task.
	EachInRange(r KeyRange, yield func(K, V) bool)
}

// A KeyRange holds the bounds and the direction of a MapRange. The zero value selects all keys, in the order of their encoding.
type KeyRange struct {
	lo, hi   string // the range [lo, hi), in order-preserving encoding
	bounded  bool   // false if there is no upper bound
	backward bool
	signed   bool // keys are encoded in two's complement
	decoded  bool // keys are compared after decoding, with bounds instead of lo and hi
	bounds   *keyBound
	err      error
}

func newMapRange[K, V any](source RangeSource[K, V], key serde.Serde[K]) MapRange[K, V] {
	return MapRange[K, V]{source, key, wholeRange(serde.OrderOf(key), reflect.TypeFor[K]())}
}

// wholeRange selects all keys of a type in their natural order. They must be decoded if their encoding does not preserve that order.
func wholeRange(order serde.Order, key reflect.Type) KeyRange {
	return KeyRange{signed: order == serde.Signed, decoded: order == serde.Unordered && keyorder.Of(key) != nil}
}

// Range starts a range query over the map's keys. The result covers all entries; narrow it with methods such as From
// and Before, then iterate with All.
func (m *Map[K, V]) Range() MapRange[K, V] { return newMapRange[K, V](m, m.key) }

// EachInRange implements RangeSource.
func (m *Map[K, V]) EachInRange(r KeyRange, yield func(K, V) bool) {
	m.rowKey("") // panics outside of a call
	switch {
	case r.err != nil:
		m.store.fail(&Error{m.store.wb.part.name, m.store.wb.part.number, "scan a range of map " + m.name, r.err})
	case r.decoded:
		m.eachDecoded(r, m.visitor(yield))
	default:
		m.each(m, r.suffixRanges(), r.backward, m.visitor(yield))
	}
}

// From restricts the range to keys >= k.
func (r MapRange[K, V]) From(k K) MapRange[K, V] {
	if r.keys.decoded {
		return r.withBound(boundFrom, k)
	}
	return r.from(r.ordered(k))
}

// After restricts the range to keys > k, which is useful for pagination.
func (r MapRange[K, V]) After(k K) MapRange[K, V] {
	if r.keys.decoded {
		return r.withBound(boundAfter, k)
	}
	at, err := r.ordered(k)
	return r.from(at+"\x00", err)
}

// Before restricts the range to keys < k.
func (r MapRange[K, V]) Before(k K) MapRange[K, V] {
	if r.keys.decoded {
		return r.withBound(boundBefore, k)
	}
	return r.to(r.ordered(k))
}

// Through restricts the range to keys <= k.
func (r MapRange[K, V]) Through(k K) MapRange[K, V] {
	if r.keys.decoded {
		return r.withBound(boundThrough, k)
	}
	at, err := r.ordered(k)
	return r.to(at+"\x00", err)
}

// Prefix restricts the range to keys that start with k. Keys must be strings or byte slices.
func (r MapRange[K, V]) Prefix(k K) MapRange[K, V] {
	if r.keys.decoded {
		return r.withBound(boundPrefix, k)
	}
	at, err := r.ordered(k)
	if err == nil && r.keys.signed {
		err = fmt.Errorf("map keys encoded as %s do not support Prefix; use string or []byte keys", serde.Describe(r.key))
	}
	r = r.from(at, err)
	if end := keys.PrefixEnd(at); end != "" {
		r = r.to(end, err)
	}
	return r
}

// Backward makes the range iterate in descending key order.
func (r MapRange[K, V]) Backward() MapRange[K, V] { r.keys.backward = true; return r }

// All yields the entries in the range. It iterates over a snapshot, so the loop may modify the map. Memory use is
// bounded regardless of the size of the range.
func (r MapRange[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { r.source.EachInRange(r.keys, yield) }
}

func (r MapRange[K, V]) from(at string, err error) MapRange[K, V] {
	r.keys.lo, r.keys.err = max(r.keys.lo, at), errors.Join(r.keys.err, err)
	return r
}

func (r MapRange[K, V]) to(at string, err error) MapRange[K, V] {
	if !r.keys.bounded || at < r.keys.hi {
		r.keys.hi, r.keys.bounded = at, true
	}
	r.keys.err = errors.Join(r.keys.err, err)
	return r
}

// ordered encodes k so that byte order equals key order.
func (r MapRange[K, V]) ordered(k K) (string, error) {
	b, err := r.key.Append(nil, k)
	switch order := serde.OrderOf(r.key); {
	case err != nil:
		return "", fmt.Errorf("cannot encode the map key given as a range bound: %w", err)
	case order == serde.Unordered:
		return "", fmt.Errorf("map keys encoded as %s have no sort order"+remedy.List(
			"use string, integer or time keys",
			"iterate over the whole map",
		), serde.Describe(r.key))
	case order == serde.Signed && len(b) > 0:
		b[0] ^= 0x80
	}
	return string(b), nil
}

// suffixRanges returns the ranges of encoded keys to scan, in iteration order.
func (r KeyRange) suffixRanges() []suffixRange {
	if r.bounded && r.hi <= r.lo {
		return nil
	}
	if !r.signed {
		return []suffixRange{{r.lo, r.hi}}
	}
	// In two's complement, negative numbers sort after the others.
	const zero = "\x80"
	var negative, positive []suffixRange
	if r.lo < zero {
		s := suffixRange{lo: flipSign(max(r.lo, "\x00"))}
		if r.bounded && r.hi < zero {
			s.hi = flipSign(r.hi)
		}
		negative = append(negative, s)
	}
	if !r.bounded || r.hi > zero {
		s := suffixRange{hi: zero}
		if r.lo > zero {
			s.lo = flipSign(r.lo)
		}
		if r.bounded {
			s.hi = flipSign(r.hi)
		}
		positive = append(positive, s)
	}
	if r.backward {
		return append(positive, negative...)
	}
	return append(negative, positive...)
}

// flipSign inverts the sign bit of an encoded number.
func flipSign(s string) string { return string([]byte{s[0] ^ 0x80}) + s[1:] }
