package store

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/data/keyorder"
	"github.com/weirstream/weir/serde"
)

// Limits on the entries, and on their bytes, that one pass over a map sorts.
const (
	sortedEntries = 16 << 10
	sortedBytes   = 16 << 20
)

type boundKind uint8

const (
	boundFrom boundKind = iota
	boundAfter
	boundBefore
	boundThrough
	boundPrefix
)

// A keyBound is one restriction of a MapRange over decoded keys. Bounds form an immutable list, because copies of a range share them.
type keyBound struct {
	kind boundKind
	key  keyorder.Key
	next *keyBound
}

func (r MapRange[K, V]) withBound(kind boundKind, k K) MapRange[K, V] {
	key := keyorder.Key{Decoded: deepcopy.For[K]().Of(k)} // the loop may change the caller's key in place
	// The bytes only break ties. A bound that cannot be encoded, such as infinity in JSON, ties with no stored key.
	if b, err := r.key.Append(nil, k); err == nil {
		key.Encoded = string(b)
	}
	if _, ok := keyText(k); kind == boundPrefix && !ok {
		r.keys.err = fmt.Errorf("map keys of type %T do not support Prefix; use string or []byte keys", k)
	}
	r.keys.bounds = &keyBound{kind, key, r.keys.bounds}
	return r
}

func (m *Map[K, V]) eachDecoded(r KeyRange, f func(encoded string, c cell) bool) {
	t := reflect.TypeFor[K]()
	d := decodedRange{variable: m, decode: m.entryKey, keySelection: keySelection{keyorder.Of(t), r.bounds, r.backward}}
	if keyorder.IsFloat64(t, serde.Describe(m.key)) {
		d.eachFloat(f)
	} else {
		d.eachSorted(sortedEntries, f)
	}
}

// keyText returns the contents of a string or byte slice.
func keyText(key any) (string, bool) {
	switch v := reflect.ValueOf(key); {
	case v.Kind() == reflect.String:
		return v.String(), true
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return string(v.Bytes()), true
	}
	return "", false
}

func (b *keyBound) admits(compare keyorder.Compare, k keyorder.Key) bool {
	switch b.kind {
	case boundFrom:
		return compare(k.Decoded, b.key.Decoded) >= 0
	case boundAfter:
		return compare.Total(k, b.key) > 0
	case boundBefore:
		return compare(k.Decoded, b.key.Decoded) < 0
	case boundThrough:
		return compare(k.Decoded, b.key.Decoded) <= 0
	}
	text, _ := keyText(k.Decoded)
	prefix, _ := keyText(b.key.Decoded)
	return strings.HasPrefix(text, prefix)
}

// A decodedRange is a MapRange that compares decoded keys. It has no type parameters, so it is compiled only once.
type decodedRange struct {
	variable Declared
	decode   func(encoded string) (any, error)
	keySelection
}

// run calls f with the entries of a scan that are within the bounds. It reports whether the scan reached its end.
func (d decodedRange) run(sc *scan, f func(keyorder.Key, cell) bool) bool {
	p := d.variable.base()
	return p.run(sc, func(encoded string, c cell) bool {
		decoded, err := d.decode(encoded)
		if err != nil {
			p.store.fail(fmt.Errorf("state %s: cannot decode map key %q: %w", p.name, encoded, err))
			return false
		}
		k := keyorder.Key{Decoded: decoded, Encoded: encoded}
		return !d.admits(k) || f(k, c)
	})
}

// snapshot registers a scan of the whole map that never advances. It records the previous value of every entry that the loop
// changes, so its copies all see the map as it is now.
func (d decodedRange) snapshot() (sc *scan, release func()) {
	p := d.variable.base()
	sc = new(newScan(d.variable))
	sc.before = map[string]undoEntry{}
	p.store.scans = append(p.store.scans, sc)
	return sc, func() { p.store.unregister([]*scan{sc}) }
}

// eachFloat reads only the requested range, and negative numbers against the order of their bytes.
func (d decodedRange) eachFloat(f func(encoded string, c cell) bool) {
	snapshot, release := d.snapshot()
	defer release()
	for _, s := range d.floatSegments() {
		sc := *snapshot
		sc.lo, sc.hi, sc.backward = sc.prefix+string(s.From), sc.prefix+string(s.To), s.Descending != d.backward
		if !d.run(&sc, func(k keyorder.Key, c cell) bool { return f(k.Encoded, c) }) {
			return
		}
	}
}

// eachSorted scans the whole map once for every batchSize entries that it yields.
func (d decodedRange) eachSorted(batchSize int, f func(encoded string, c cell) bool) {
	snapshot, release := d.snapshot()
	defer release()
	pass := func(add func(keyorder.Item)) bool {
		sc := *snapshot
		return d.run(&sc, func(k keyorder.Key, c cell) bool {
			add(keyorder.Item{Key: k, Value: c, Bytes: len(k.Encoded) + c.heapSize()})
			return true
		})
	}
	d.sortInPasses(batchSize, pass, func(item keyorder.Item) bool { return f(item.Key.Encoded, item.Value.(cell)) })
}

// A keySelection filters and orders decoded keys, for maps and for global tables.
type keySelection struct {
	compare  keyorder.Compare
	bounds   *keyBound
	backward bool
}

func (s keySelection) admits(k keyorder.Key) bool {
	for b := s.bounds; b != nil; b = b.next {
		if !b.admits(s.compare, k) {
			return false
		}
	}
	return true
}

// floatSegments returns where serde.Float64 stores the selected keys, in iteration order.
func (s keySelection) floatSegments() []keyorder.Segment {
	var lo, hi any
	for b := s.bounds; b != nil; b = b.next {
		k, isLower := b.key.Decoded, b.kind == boundFrom || b.kind == boundAfter
		if isLower && (lo == nil || s.compare(k, lo) > 0) {
			lo = k
		} else if !isLower && (hi == nil || s.compare(k, hi) < 0) {
			hi = k
		}
	}
	segments := keyorder.FloatSegments(lo, hi)
	if s.backward {
		slices.Reverse(segments)
	}
	return segments
}

// sortInPasses calls f with items in iteration order, and calls pass once for every batchSize of them. Each pass must add the same
// items, and report whether it reached its end.
func (s keySelection) sortInPasses(batchSize int, pass func(add func(keyorder.Item)) bool, f func(keyorder.Item) bool) {
	order := s.compare.Total
	if s.backward {
		order = func(a, b keyorder.Key) int { return s.compare.Total(b, a) }
	}
	for last := (*keyorder.Key)(nil); ; {
		batch := keyorder.Batch{Compare: order, MaxItems: batchSize, MaxBytes: sortedBytes}
		complete := pass(func(item keyorder.Item) {
			if last == nil || order(item.Key, *last) > 0 {
				batch.Add(item)
			}
		})
		if !complete {
			return
		}
		items, more := batch.Sorted()
		for _, item := range items {
			if !f(item) {
				return
			}
		}
		if !more {
			return
		}
		last = new(items[len(items)-1].Key)
	}
}
