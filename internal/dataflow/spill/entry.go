package spill

import (
	"encoding/binary"
	"hash/crc32"
)

// An encoded entry is its length, a checksum and its bytes. The checksum is set only on the way to the file. It is needed because the
// file is never synced: a write that fails after it was accepted is reported to nobody.
const headerSize = 8

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendEntry(b, entry []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(len(entry)))
	return append(b, entry...)
}

// encodedSize returns the size of the first entry of b, with its header.
func encodedSize(b []byte) int { return headerSize + int(binary.LittleEndian.Uint32(b)) }

func hasWholeEntry(b []byte) bool { return len(b) >= headerSize && len(b) >= encodedSize(b) }

// firstEntry returns the bytes of the first entry of b. Appending to them does not change b.
func firstEntry(b []byte) []byte {
	end := encodedSize(b)
	return b[headerSize:end:end]
}

// checksum starts at 1, so that a range of zeros is not a valid empty entry.
func checksum(b []byte) uint32 { return crc32.Update(1, castagnoli, firstEntry(b)) }

func hasValidChecksum(b []byte) bool { return binary.LittleEndian.Uint32(b[4:]) == checksum(b) }

func setChecksums(b []byte) {
	for ; len(b) > 0; b = b[encodedSize(b):] {
		binary.LittleEndian.PutUint32(b[4:], checksum(b))
	}
}
