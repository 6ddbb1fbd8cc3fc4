package state

import (
	"iter"

	"github.com/weirstream/weir/internal/store"
)

// A MapRange selects the entries of a [Map] or [Global] whose keys lie between optional bounds. Start with [Map.Range] or
// [Global.Range], add bounds, and iterate with All. Each method that adds a bound returns a new range:
//
//	for k, v := range m.Range().From(low).Before(high).All() { ... }
//
// Bounds require an ordered key type: a number, string, byte slice, boolean, UUID, time, or a type with a Compare or
// Cmp method. With any other key type, such as a plain struct, a bound stops the task with an error. Such a map can
// still be iterated without bounds, in the order of its encoded keys.
//
// Iteration is efficient if the key serde preserves sort order (see serde.OrderOf) or is serde.Float64. Otherwise, the
// whole map is read once for every 16,384 entries or 16 MiB returned.
//
// Strings, byte slices, booleans and UUIDs are ordered bytewise, and floats numerically with NaN first. As bounds, -0 and
// 0 are equal, except that 0 comes After -0.
type MapRange[K, V any] store.MapRange[K, V]

// From restricts the range to keys >= k.
func (r MapRange[K, V]) From(k K) MapRange[K, V] {
	return MapRange[K, V](store.MapRange[K, V](r).From(k))
}

// After restricts the range to keys > k, which is useful for pagination.
func (r MapRange[K, V]) After(k K) MapRange[K, V] {
	return MapRange[K, V](store.MapRange[K, V](r).After(k))
}

// Before restricts the range to keys < k.
func (r MapRange[K, V]) Before(k K) MapRange[K, V] {
	return MapRange[K, V](store.MapRange[K, V](r).Before(k))
}

// Through restricts the range to keys <= k.
func (r MapRange[K, V]) Through(k K) MapRange[K, V] {
	return MapRange[K, V](store.MapRange[K, V](r).Through(k))
}

// Prefix restricts the range to keys that start with k. Keys must be strings or byte slices.
func (r MapRange[K, V]) Prefix(k K) MapRange[K, V] {
	return MapRange[K, V](store.MapRange[K, V](r).Prefix(k))
}

// Backward makes the range iterate in descending key order.
func (r MapRange[K, V]) Backward() MapRange[K, V] {
	return MapRange[K, V](store.MapRange[K, V](r).Backward())
}

// All yields the entries in the range. It iterates over a snapshot, so the loop may modify the map. Memory use is
// bounded regardless of the size of the range.
func (r MapRange[K, V]) All() iter.Seq2[K, V] { return store.MapRange[K, V](r).All() }
