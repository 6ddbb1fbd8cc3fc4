package flow

import (
	"hash/crc32"
	"hash/fnv"
)

// A Partitioner maps keys to the partitions of a topic.
type Partitioner uint8

// Built-in partitioners. Dead letters store their numbers.
const (
	Murmur2 Partitioner = 0 // Java clients and franz-go
	CRC32   Partitioner = 1 // librdkafka and the clients built on it
	FNV1a   Partitioner = 4 // Sarama and goka

	// InnerKey is a flag for any of the others that partitions windowed keys without their window. Callers strip the
	// window with Part.
	InnerKey Partitioner = 2
)

// Base returns p without the InnerKey flag.
func (p Partitioner) Base() Partitioner { return p &^ InnerKey }

// Hash returns the name of the hash function, which inventories and job descriptions store.
func (p Partitioner) Hash() string {
	switch p.Base() {
	case CRC32:
		return "crc32"
	case FNV1a:
		return "fnv1a"
	}
	return "murmur2"
}

// PartitionerWithHash is the inverse of [Partitioner.Hash]. It returns Murmur2 for any other name.
func PartitionerWithHash(name string) Partitioner {
	for _, p := range []Partitioner{CRC32, FNV1a} {
		if p.Hash() == name {
			return p
		}
	}
	return Murmur2
}

// IsInner reports whether p ignores the window of a windowed key.
func (p Partitioner) IsInner() bool { return p&InnerKey != 0 }

// Part returns the bytes of an encoded key to hash. window is the length of the key's window suffix.
func (p Partitioner) Part(key []byte, window int) []byte {
	if p.IsInner() {
		return key[:max(0, len(key)-window)]
	}
	return key
}

// Place returns the partition of an encoded key in a topic with n partitions.
func (p Partitioner) Place(key []byte, n int32) int32 {
	switch p.Base() {
	case CRC32:
		return int32(crc32.ChecksumIEEE(key) % uint32(n))
	case FNV1a: // Sarama takes the absolute value of the remainder, and not of the hash
		h := fnv.New32a()
		_, _ = h.Write(key) // cannot fail
		remainder := int32(h.Sum32()) % n
		return max(remainder, -remainder)
	}
	return int32(murmur2(key)&0x7fffffff) % n
}

// murmur2 is MurmurHash2 with the seed that Kafka's clients use
// (org.apache.kafka.common.utils.Utils.murmur2).
func murmur2(b []byte) uint32 {
	const (
		seed uint32 = 0x9747b28c
		m    uint32 = 0x5bd1e995
		r           = 24
	)
	h := seed ^ uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		k := uint32(b[0]) | uint32(b[1])<<8 | uint32(b[2])<<16 | uint32(b[3])<<24
		k *= m
		k ^= k >> r
		k *= m
		h = h*m ^ k
	}
	switch len(b) {
	case 3:
		h ^= uint32(b[2]) << 16
		fallthrough
	case 2:
		h ^= uint32(b[1]) << 8
		fallthrough
	case 1:
		h = (h ^ uint32(b[0])) * m
	}
	h = (h ^ h>>13) * m
	return h ^ h>>15
}
