package keys

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
)

// An Item is an element for Sort. It caches an abbreviated key, so that most comparisons do not read the full key.
type Item[T any] struct {
	abbreviated uint64
	Value       T
}

// Sort sorts items by key. Sorted inserts into a Pebble memtable cost half as much as unsorted ones.
func Sort[T any](all []Item[T], key func(T) string) {
	if len(all) == 0 {
		return
	}
	common := key(all[0].Value)
	for i := range all {
		common = common[:SharedPrefixLen(common, key(all[i].Value))]
	}
	for i := range all {
		all[i].abbreviated = Abbreviate(key(all[i].Value), len(common))
	}
	slices.SortFunc(all, func(a, b Item[T]) int {
		if a.abbreviated != b.abbreviated {
			return cmp.Compare(a.abbreviated, b.abbreviated)
		}
		return strings.Compare(key(a.Value), key(b.Value))
	})
}

// SharedPrefixLen returns the length of the common prefix of a and b.
func SharedPrefixLen[K string | []byte](a, b K) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// Abbreviate returns eight bytes of key, starting at the given offset and zero-padded, as an order-preserving integer.
func Abbreviate[K string | []byte](key K, at int) uint64 {
	var eight [8]byte
	copy(eight[:], key[at:])
	return binary.BigEndian.Uint64(eight[:])
}
