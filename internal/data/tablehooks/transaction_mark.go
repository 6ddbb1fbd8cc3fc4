package tablehooks

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
)

// TransactionHeader is the header with the Mark of a captured change.
const TransactionHeader = "weir.transaction"

// A Mark says to which database transaction a change belongs. The changes of a transaction in one topic are its part there.
//
// It consists of the transaction's sequence in 8 bytes, a byte that is 1 in the last change of a part, and the TopicDigest of each topic
// with a part in 4 bytes. The only change of a transaction lists no topics. All numbers are big-endian.
type Mark []byte

const markPrefix, digestBytes = 9, 4

// NewMark returns a mark. The sequences of a database rise in the order of its commits.
func NewMark(sequence uint64, endsPart bool, topics []string) Mark {
	m := append(binary.BigEndian.AppendUint64(make([]byte, 0, markPrefix+digestBytes*len(topics)), sequence), 0)
	if endsPart {
		m[markPrefix-1] = 1
	}
	for _, topic := range topics {
		m = binary.BigEndian.AppendUint32(m, TopicDigest(topic))
	}
	return m
}

// ParseMark returns nil unless a header value is a mark.
func ParseMark(value []byte) Mark {
	if len(value) < markPrefix || (len(value)-markPrefix)%digestBytes != 0 {
		return nil
	}
	return value
}

// TopicDigest stands for a topic in a mark, which is stored with every row.
func TopicDigest(topic string) uint32 { return crc32.ChecksumIEEE([]byte(topic)) }

// Sequence identifies the transaction.
func (m Mark) Sequence() uint64 { return binary.BigEndian.Uint64(m) }

// EndsPart reports whether the transaction has no further change in the same topic.
func (m Mark) EndsPart() bool { return m[markPrefix-1] == 1 }

// HasOthers reports whether the transaction has several changes. m may be nil.
func (m Mark) HasOthers() bool { return len(m) > markPrefix }

// HasPartIn reports whether a transaction of several changes has one in a topic.
func (m Mark) HasPartIn(digest uint32) bool {
	for listed := range slices.Chunk(m[markPrefix:], digestBytes) {
		if binary.BigEndian.Uint32(listed) == digest {
			return true
		}
	}
	return false
}
