package state

import (
	"encoding/binary"
	"math/bits"
)

// A slot of a page holds
//
//	flags | uvarint length of the key | key | uvarint length of the row | row
//
// and is free if it has no flags.
const (
	isTaken   = 1 << iota
	isWaiting // Pebble does not hold the row as it is
	isKnown   // Pebble may hold a row for the key
	isLent    // the row is decoded
	isStale   // and has changed since
	isUsed    // it has come back since the clock hand last passed
)

// slotSize is how many bytes a row takes.
func slotSize(key string, row []byte) int {
	return 1 + uvarintSize(len(key)) + len(key) + uvarintSize(len(row)) + len(row)
}

func uvarintSize(n int) int { return (bits.Len(uint(n)|1) + 6) / 7 }

func setKey(slot []byte, key string) {
	copy(slot[1+binary.PutUvarint(slot[1:], uint64(len(key))):], key)
}

// setRow sets the row of a slot that has its key.
func setRow(slot, row []byte) {
	key, at := sized(slot, 1)
	at += len(key)
	copy(slot[at+binary.PutUvarint(slot[at:], uint64(len(row))):], row)
}

func keyIn(slot []byte) []byte {
	key, _ := sized(slot, 1)
	return key
}

// split takes a slot apart.
func split(slot []byte) (key, row []byte) {
	key, at := sized(slot, 1)
	row, _ = sized(slot, at+len(key))
	return key, row
}

// sized returns what begins at a place of a slot with its length, and where it stands itself.
func sized(slot []byte, at int) ([]byte, int) {
	n, size := binary.Uvarint(slot[at:])
	at += size
	return slot[at : at+int(n)], at
}
