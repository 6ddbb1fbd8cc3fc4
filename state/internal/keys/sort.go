package state

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
)

// A keyed is something that has a key, with the part of the key that tells it from most others: to compare those takes no look at
// the keys.
type keyed[T any] struct {
	part uint64
	of   T
}

// sortKeyed puts things in the order of their keys: Pebble's memtables take them at half the cost then.
func sortKeyed[T any](all []keyed[T], key func(T) string) {
	if len(all) == 0 {
		return
	}
	common := key(all[0].of)
	for i := range all {
		common = common[:sharedPrefix(common, key(all[i].of))]
	}
	for i := range all {
		all[i].part = partFrom(key(all[i].of), len(common))
	}
	slices.SortFunc(all, func(a, b keyed[T]) int {
		if a.part != b.part {
			return cmp.Compare(a.part, b.part)
		}
		return strings.Compare(key(a.of), key(b.of))
	})
}

// sharedPrefix is how many bytes two keys begin with alike.
func sharedPrefix[K string | []byte](a, b K) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// partFrom is what eight bytes of a key say of its order.
func partFrom[K string | []byte](key K, at int) uint64 {
	var eight [8]byte
	copy(eight[:], key[at:])
	return binary.BigEndian.Uint64(eight[:])
}
