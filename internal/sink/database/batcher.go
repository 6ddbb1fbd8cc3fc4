package database

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// defaultBatchSize is the maximum number of records per write of a sink without stream.Batches.
const defaultBatchSize = 5000

func maxBatchSize(sink *graph.Node) int { return cmp.Or(sink.BatchSize, defaultBatchSize) }

// A batcher decides when the queued records of a log partition are due to be written. They stay in the subscription's queue until then,
// so they count against the reader's memory. The zero value lets no record wait.
type batcher struct {
	size int // 0 without stream.Batches
	wait time.Duration

	flushEnd  atomic.Int64  // records before this offset do not wait for later ones
	flushed   chan struct{} // signals that flushEnd has grown
	isWaiting atomic.Bool   // all committed records are queued, and none is due

	// These fields describe the queue of the current subscription. The reader's mutex guards them.
	queued     int       // records, without transaction markers
	arrivals   []arrival // of those records, oldest first
	end        int64     // offset after the last record or marker received
	isCaughtUp bool      // the last fetch reached the last stable offset
}

// An arrival stands for the queued records of one fetch. Those that a full batch leaves behind must not start their wait again.
type arrival struct {
	records int
	at      time.Time
}

func isRecord(r *kgo.Record) bool { return !r.Attrs.IsControl() }

// flush ends the wait of the records before an offset. It is safe for concurrent use.
func (b *batcher) flush(end int64) {
	for old := b.flushEnd.Load(); old < end; old = b.flushEnd.Load() {
		b.flushEnd.CompareAndSwap(old, end)
	}
	select {
	case b.flushed <- struct{}{}:
	default:
	}
}

// add notes the records and markers that a fetch has appended to the queue.
func (b *batcher) add(fetched []*kgo.Record, lastStable int64) {
	if b.wait == 0 || len(fetched) == 0 {
		return
	}
	b.end = fetched[len(fetched)-1].Offset + 1
	b.isCaughtUp = b.end >= lastStable
	records := 0
	for _, r := range fetched {
		if isRecord(r) {
			records++
		}
	}
	if records > 0 {
		b.queued += records
		b.arrivals = append(b.arrivals, arrival{records, time.Now()})
	}
}

// remove notes that the oldest records have left the queue.
func (b *batcher) remove(records int) {
	for records > 0 && b.queued > 0 {
		oldest := &b.arrivals[0]
		n := min(records, oldest.records)
		records -= n
		b.queued -= n
		oldest.records -= n
		if oldest.records == 0 {
			b.arrivals = b.arrivals[1:]
		}
	}
}

// reset notes that the queue was discarded.
func (b *batcher) reset() {
	b.queued, b.arrivals = 0, nil
	b.isWaiting.Store(false)
}

// remainingWait returns how much longer the queued records wait, or 0 if they are due or there are none. It updates isWaiting.
func (b *batcher) remainingWait(queue []*kgo.Record, isFull bool) (wait time.Duration) {
	canGrow := b.queued > 0 && b.queued < b.size && !isFull
	if canGrow && !b.isFlushed(queue) {
		wait = max(b.wait-time.Since(b.arrivals[0].at), 0)
	}
	b.isWaiting.Store(wait > 0 && b.isCaughtUp)
	return wait
}

// isFlushed reports whether a flush applies to the queue, which must hold a record. The batch first collects what can be fetched of the
// flushed records, so that a backlog is not written fetch by fetch. An open transaction can keep it from reaching flushEnd.
func (b *batcher) isFlushed(queue []*kgo.Record) bool {
	first, flushEnd := queue[slices.IndexFunc(queue, isRecord)], b.flushEnd.Load()
	isComplete := b.end >= flushEnd || b.isCaughtUp
	return first.Offset < flushEnd && isComplete
}
