package state

import (
	"errors"
	"fmt"
	"iter"

	"github.com/weirstream/weir/serde"
)

// A MapRange is a stretch of a Map, from its first key to its last unless its methods
// have narrowed it. Each returns a narrower copy.
//
// Numbers, strings, byte slices, booleans, UUIDs, times and types with a Compare or Cmp
// method are in their natural order. If the serde does not preserve that order (see
// serde.OrderOf) and is not serde.Float64, the whole map is read once for every 16,384
// entries yielded. Other keys, such as plain structs, have no
// order that a range could go by: with From, After, Before, Through or Prefix the task
// stops and says so. All and Backward yield them in the order of their bytes.
type MapRange[K, V any] struct {
	m        *Map[K, V]
	lo, hi   string // ordered keys; it is [lo, hi)
	bounded  bool   // hi is one; else it goes to the end
	backward bool
	decoded  bool // keys are compared after decoding, with bounds instead of lo and hi
	bounds   *keyBound
	err      error
}

// Range returns all of the map.
func (m *Map[K, V]) Range() MapRange[K, V] { return MapRange[K, V]{m: m, decoded: m.needsDecoding()} }

// From leaves out what is before k.
func (r MapRange[K, V]) From(k K) MapRange[K, V] {
	if r.decoded {
		return r.withBound(boundFrom, k)
	}
	return r.from(r.ordered(k))
}

// After leaves out k and what is before it, as for the next page of a list.
func (r MapRange[K, V]) After(k K) MapRange[K, V] {
	if r.decoded {
		return r.withBound(boundAfter, k)
	}
	at, err := r.ordered(k)
	return r.from(at+"\x00", err)
}

// Before leaves out k and what is after it.
func (r MapRange[K, V]) Before(k K) MapRange[K, V] {
	if r.decoded {
		return r.withBound(boundBefore, k)
	}
	return r.to(r.ordered(k))
}

// Through leaves out what is after k.
func (r MapRange[K, V]) Through(k K) MapRange[K, V] {
	if r.decoded {
		return r.withBound(boundThrough, k)
	}
	at, err := r.ordered(k)
	return r.to(at+"\x00", err)
}

// Prefix leaves out keys that do not begin with k, whose bytes are in their own order:
// strings and byte slices.
func (r MapRange[K, V]) Prefix(k K) MapRange[K, V] {
	if r.decoded {
		return r.withBound(boundPrefix, k)
	}
	at, err := r.ordered(k)
	if err == nil && serde.OrderOf(r.m.key) == serde.Signed {
		err = fmt.Errorf("keys encoded as %s have no prefixes", serde.Describe(r.m.key))
	}
	r = r.from(at, err)
	if end := successor(at); end != "" {
		r = r.to(end, err)
	}
	return r
}

// Backward lets the last entry come first.
func (r MapRange[K, V]) Backward() MapRange[K, V] { r.backward = true; return r }

// All yields the entries, as they are when the loop begins: it may change the map.
// However long the range is, few of them are in memory at a time.
func (r MapRange[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		m := r.m
		m.rowKey("") // panics outside of a call
		if r.err != nil {
			m.store.fail(&Error{m.store.part.name, m.store.part.number, "look for a range of map " + m.name, r.err})
			return
		}
		if r.decoded {
			r.eachDecoded(m.show(yield))
			return
		}
		m.each(m, r.stretches(), r.backward, m.show(yield))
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

// ordered encodes a key so that the order of bytes is that of keys.
func (r MapRange[K, V]) ordered(k K) (string, error) {
	b, err := r.m.key.Append(nil, k)
	switch order := serde.OrderOf(r.m.key); {
	case err != nil:
		return "", fmt.Errorf("cannot encode a key: %w", err)
	case order == serde.Unordered:
		return "", fmt.Errorf("keys encoded as %s are not in an order of their own; put what they are to be ordered by into a string, an "+
			"integer or a time, or go through all of the map", serde.Describe(r.m.key))
	case order == serde.Signed && len(b) > 0:
		b[0] ^= 0x80
	}
	return string(b), nil
}

// stretches returns where the range is among the encoded keys, in its order.
func (r MapRange[K, V]) stretches() []stretch {
	if r.bounded && r.hi <= r.lo {
		return nil
	}
	if serde.OrderOf(r.m.key) != serde.Signed {
		return []stretch{{r.lo, r.hi}}
	}
	// Negative numbers are encoded behind the others.
	const zero = "\x80"
	var negative, positive []stretch
	if r.lo < zero {
		s := stretch{lo: flip(max(r.lo, "\x00"))}
		if r.bounded && r.hi < zero {
			s.hi = flip(r.hi)
		}
		negative = append(negative, s)
	}
	if !r.bounded || r.hi > zero {
		s := stretch{hi: zero}
		if r.lo > zero {
			s.lo = flip(r.lo)
		}
		if r.bounded {
			s.hi = flip(r.hi)
		}
		positive = append(positive, s)
	}
	if r.backward {
		return append(positive, negative...)
	}
	return append(negative, positive...)
}

// flip changes the first bit of a number.
func flip(s string) string { return string([]byte{s[0] ^ 0x80}) + s[1:] }
