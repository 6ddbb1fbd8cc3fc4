package store

import (
	"errors"
	"fmt"
	"iter"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/serde"
)

// A MapRange selects the entries of a [Map] whose keys lie between optional bounds. state.MapRange has the rules for bounds.
type MapRange[K, V any] struct {
	m        *Map[K, V]
	lo, hi   string // the range [lo, hi), in order-preserving encoding
	bounded  bool   // false if there is no upper bound
	backward bool
	decoded  bool // keys are compared after decoding, with bounds instead of lo and hi
	bounds   *keyBound
	err      error
}

// Range starts a range query over the map's keys. The result covers all entries; narrow it with methods such as From
// and Before, then iterate with All.
func (m *Map[K, V]) Range() MapRange[K, V] { return MapRange[K, V]{m: m, decoded: m.needsDecoding()} }

// From restricts the range to keys >= k.
func (r MapRange[K, V]) From(k K) MapRange[K, V] {
	if r.decoded {
		return r.withBound(boundFrom, k)
	}
	return r.from(r.ordered(k))
}

// After restricts the range to keys > k, which is useful for pagination.
func (r MapRange[K, V]) After(k K) MapRange[K, V] {
	if r.decoded {
		return r.withBound(boundAfter, k)
	}
	at, err := r.ordered(k)
	return r.from(at+"\x00", err)
}

// Before restricts the range to keys < k.
func (r MapRange[K, V]) Before(k K) MapRange[K, V] {
	if r.decoded {
		return r.withBound(boundBefore, k)
	}
	return r.to(r.ordered(k))
}

// Through restricts the range to keys <= k.
func (r MapRange[K, V]) Through(k K) MapRange[K, V] {
	if r.decoded {
		return r.withBound(boundThrough, k)
	}
	at, err := r.ordered(k)
	return r.to(at+"\x00", err)
}

// Prefix restricts the range to keys that start with k. Keys must be strings or byte slices.
func (r MapRange[K, V]) Prefix(k K) MapRange[K, V] {
	if r.decoded {
		return r.withBound(boundPrefix, k)
	}
	at, err := r.ordered(k)
	if err == nil && serde.OrderOf(r.m.key) == serde.Signed {
		err = fmt.Errorf("map keys encoded as %s do not support Prefix; use string or []byte keys", serde.Describe(r.m.key))
	}
	r = r.from(at, err)
	if end := keys.PrefixEnd(at); end != "" {
		r = r.to(end, err)
	}
	return r
}

// Backward makes the range iterate in descending key order.
func (r MapRange[K, V]) Backward() MapRange[K, V] { r.backward = true; return r }

// All yields the entries in the range. It iterates over a snapshot, so the loop may modify the map. Memory use is
// bounded regardless of the size of the range.
func (r MapRange[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		m := r.m
		m.rowKey("") // panics outside of a call
		if r.err != nil {
			m.store.fail(&Error{m.store.wb.part.name, m.store.wb.part.number, "scan a range of map " + m.name, r.err})
			return
		}
		if r.decoded {
			r.eachDecoded(m.visitor(yield))
			return
		}
		m.each(m, r.suffixRanges(), r.backward, m.visitor(yield))
	}
}

func (r MapRange[K, V]) from(at string, err error) MapRange[K, V] {
	r.lo, r.err = max(r.lo, at), errors.Join(r.err, err)
	return r
}

func (r MapRange[K, V]) to(at string, err error) MapRange[K, V] {
	if !r.bounded || at < r.hi {
		r.hi, r.bounded = at, true
	}
	r.err = errors.Join(r.err, err)
	return r
}

// ordered encodes k so that byte order equals key order.
func (r MapRange[K, V]) ordered(k K) (string, error) {
	b, err := r.m.key.Append(nil, k)
	switch order := serde.OrderOf(r.m.key); {
	case err != nil:
		return "", fmt.Errorf("cannot encode the map key given as a range bound: %w", err)
	case order == serde.Unordered:
		return "", fmt.Errorf("map keys encoded as %s have no sort order"+remedy.List(
			"use string, integer or time keys",
			"iterate over the whole map",
		), serde.Describe(r.m.key))
	case order == serde.Signed && len(b) > 0:
		b[0] ^= 0x80
	}
	return string(b), nil
}

// suffixRanges returns the ranges of encoded keys to scan, in iteration order.
func (r MapRange[K, V]) suffixRanges() []suffixRange {
	if r.bounded && r.hi <= r.lo {
		return nil
	}
	if serde.OrderOf(r.m.key) != serde.Signed {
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
