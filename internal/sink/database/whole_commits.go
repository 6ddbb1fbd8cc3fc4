package database

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A commitBuffer holds back the records of a Kafka transaction until its marker is read, so that one database transaction has them all.
// They are committed, so the marker is in the log already.
//
// The buffers of an instance take turns for large transactions. Dividing the memory among them would split transactions that fit.
type commitBuffer struct {
	ownBytes int64         // what it may hold without the turn
	maxBytes int64         // a larger transaction is written in parts
	turn     chan struct{} // shared; has a value while a buffer has the turn

	held    []*kgo.Record
	bytes   int64
	hasTurn bool
}

// add takes the next records and markers of the log, and returns those that may be written. isPart is set if they end within a
// transaction. The caller must write them, and then call settle.
func (b *commitBuffer) add(fetched []*kgo.Record) (complete []*kgo.Record, isPart bool) {
	end := len(fetched)
	for end > 0 && fetched[end-1].Attrs.IsTransactional() && !fetched[end-1].Attrs.IsControl() {
		end--
	}
	if end > 0 {
		complete, b.held, b.bytes = slices.Concat(b.held, fetched[:end]), nil, 0
	}
	for _, r := range fetched[end:] {
		b.held = append(b.held, r)
		b.bytes += memoryOf(r)
	}
	if isPart = end == 0 && b.bytes > b.maxBytes; isPart {
		complete, b.held, b.bytes = b.held, nil, 0
	}
	return complete, isPart
}

// settle waits for the turn if the buffer needs it, and otherwise gives it up.
func (b *commitBuffer) settle(ctx context.Context) error {
	if b.bytes <= b.ownBytes {
		b.endTurn()
	} else if !b.hasTurn {
		select {
		case b.turn <- struct{}{}:
			b.hasTurn = true
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (b *commitBuffer) endTurn() {
	if b.hasTurn {
		<-b.turn
		b.hasTurn = false
	}
}
