package packed

import (
	"encoding/binary"
	"math/bits"
)

// Slot flags. A slot without flags is free; an occupied slot holds
//
//	flags | uvarint key length | key | uvarint row length | row
const (
	slotOccupied  = 1 << iota
	slotUnwritten // the row is not up to date in Pebble
	slotInPebble  // Pebble may hold a version of the row
	slotLent      // the cache holds a decoded copy
	slotStale     // the decoded copy has a newer flushed value
	slotRecent    // updated in place since it was last moved
)

// slotSize returns the number of bytes needed for a key and row.
func slotSize(key string, row []byte) int {
	return 1 + uvarintSize(len(key)) + len(key) + uvarintSize(len(row)) + len(row)
}

func uvarintSize(n int) int { return (bits.Len(uint(n)|1) + 6) / 7 }

func setKey(slot []byte, key string) {
	copy(slot[1+binary.PutUvarint(slot[1:], uint64(len(key))):], key)
}

// setRow writes the row into a slot whose key is already set.
func setRow(slot, row []byte) {
	key, at := lengthPrefixed(slot, 1)
	at += len(key)
	copy(slot[at+binary.PutUvarint(slot[at:], uint64(len(row))):], row)
}

func slotKey(slot []byte) []byte {
	key, _ := lengthPrefixed(slot, 1)
	return key
}

// splitSlot returns the key and row of a slot.
func splitSlot(slot []byte) (key, row []byte) {
	key, at := lengthPrefixed(slot, 1)
	row, _ = lengthPrefixed(slot, at+len(key))
	return key, row
}

// lengthPrefixed returns the length-prefixed field at an offset, and the offset of its data.
func lengthPrefixed(slot []byte, at int) ([]byte, int) {
	n, size := binary.Uvarint(slot[at:])
	at += size
	return slot[at : at+int(n)], at
}
