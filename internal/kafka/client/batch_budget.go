package client

import (
	"slices"
	"sync"
)

// A BatchBudget is the memory for large batches, those that alone exceed the share of their consumer. Together, the large batches of all
// consumers with the same budget take no more than the limit for one batch. The consumers get their turns in the order in which they ask.
//
// The zero value is ready for use. It is safe for concurrent use.
type BatchBudget struct {
	mu     sync.Mutex
	queue  []*largeBatch // the first has the turn
	used   int64
	latest int64 // the size of the latest large batch
}

func (b *BatchBudget) enqueue(batch *largeBatch) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = append(b.queue, batch)
}

func (b *BatchBudget) dequeue(batch *largeBatch) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = slices.DeleteFunc(b.queue, func(other *largeBatch) bool { return other == batch })
}

// admits reports whether a batch has the turn and fits. One whose size is still unknown is taken to be like the latest.
func (b *BatchBudget) admits(batch *largeBatch, limit int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.queue[0] != batch {
		return false
	}
	if batch.bytes > 0 {
		b.latest = batch.bytes
	}
	return b.used == 0 || b.used+b.latest <= limit
}

// add accounts for bytes that were admitted or, if they are negative, released.
func (b *BatchBudget) add(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used += bytes
}
