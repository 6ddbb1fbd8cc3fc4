package database

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// maxHeldBytes bounds the memory of a commitBuffer. A larger transaction is written in parts.
const maxHeldBytes = 64 << 20

// A commitBuffer holds back the records of a Kafka transaction until its marker is read, so that one database transaction has them all.
// They are committed, so the marker is in the log already.
type commitBuffer struct {
	held  []*kgo.Record
	bytes int64
}

// add takes the next records and markers of the log, and returns those that may be written.
func (b *commitBuffer) add(fetched []*kgo.Record) (complete []*kgo.Record) {
	end := len(fetched)
	for end > 0 && fetched[end-1].Attrs.IsTransactional() && !fetched[end-1].Attrs.IsControl() {
		end--
	}
	if end > 0 || b.bytes > maxHeldBytes {
		complete = slices.Concat(b.held, fetched[:end])
		*b = commitBuffer{}
	}
	for _, r := range fetched[end:] {
		b.held = append(b.held, r)
		b.bytes += memoryOf(r)
	}
	return complete
}
