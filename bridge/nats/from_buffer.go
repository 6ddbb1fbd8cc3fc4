package nats

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// bufferMessages limits the buffer, and so a batch.
	bufferMessages = 10_000
	// pullBytes limits one pull request. None is sent while the buffer holds this much, so a batch has at most twice as much.
	pullBytes = 4 << 20
)

// A batch is consecutive messages of a consumer.
type batch struct {
	records  []*kgo.Record
	replies  []string // the subjects for acknowledgements, with a durable consumer
	position []byte   // after the messages, without a durable consumer
	bytes    int
}

func (b *batch) isEmpty() bool {
	return len(b.records) == 0 && len(b.replies) == 0 && b.position == nil
}

// A prefetchBuffer passes messages from the goroutine that reads NATS to the one that writes Kafka.
type prefetchBuffer struct {
	filled  chan struct{} // signals that waiting or err has changed
	drained chan struct{} // signals that waiting was taken

	mu      sync.Mutex
	waiting batch
	taken   batch // returned by take, and not yet released
	err     error // why no more messages will be added
}

func newPrefetchBuffer() *prefetchBuffer {
	return &prefetchBuffer{filled: make(chan struct{}, 1), drained: make(chan struct{}, 1)}
}

func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (p *prefetchBuffer) add(b batch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := &p.waiting
	w.records, w.replies = append(w.records, b.records...), append(w.replies, b.replies...)
	w.position, w.bytes = b.position, w.bytes+b.bytes
	notify(p.filled)
}

func (p *prefetchBuffer) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = err
	notify(p.filled)
}

// awaitRoom waits until the buffer is not full, and returns how many more messages fit.
func (p *prefetchBuffer) awaitRoom(ctx context.Context) (int, error) {
	for ctx.Err() == nil {
		p.mu.Lock()
		room, bytes := bufferMessages-max(len(p.waiting.records), len(p.waiting.replies)), p.waiting.bytes
		p.mu.Unlock()
		if room > 0 && bytes < pullBytes {
			return room, nil
		}
		select {
		case <-p.drained:
		case <-ctx.Done():
		}
	}
	return 0, ctx.Err()
}

// take waits for messages and returns all of them. It returns the error of fail after the messages that preceded it.
func (p *prefetchBuffer) take(ctx context.Context) (batch, error) {
	for {
		p.mu.Lock()
		b, err := p.waiting, p.err
		p.taken, p.waiting = b, batch{}
		p.mu.Unlock()
		if !b.isEmpty() {
			notify(p.drained)
			return b, nil
		} else if err != nil {
			return b, err
		}
		select {
		case <-p.filled:
		case <-ctx.Done():
			return b, ctx.Err()
		}
	}
}

// release forgets the batch that was taken, and returns its reply subjects.
func (p *prefetchBuffer) release() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	replies := p.taken.replies
	p.taken = batch{}
	return replies
}

// unacknowledged returns the reply subjects of all messages that have not been released.
func (p *prefetchBuffer) unacknowledged() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Concat(p.taken.replies, p.waiting.replies)
}

// uncommitted returns the number of records that have not been released.
func (p *prefetchBuffer) uncommitted() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.taken.records) + len(p.waiting.records)
}
