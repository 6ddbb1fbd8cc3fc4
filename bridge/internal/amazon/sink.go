package amazon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/stream"
)

// MaxRequestBytes bounds the total size of the messages of one request; a larger message is sent alone. AWS allows up to 1 MiB, but
// compatible services may have its earlier limit.
const MaxRequestBytes = 256 << 10

// A Service is one queue, topic or bus, whose requests have entries of type E. Its methods are called concurrently.
type Service[E any] interface {
	// String names it in errors.
	String() string
	// Check returns its limits, or a permanent error if it does not exist.
	Check(ctx context.Context) (Limits, error)
	// Entry converts a message of a log partition. An error means that the service would reject it.
	Entry(m mapping.Message, partition int32) (Entry[E], error)
	// Send sends one request.
	Send(ctx context.Context, entries []E) (Outcomes, error)
}

// Limits are sizes in bytes, as the service counts them.
type Limits struct {
	Message, Request int
	Setting          string // the name of the limit for a message
}

// An Entry is a message that is ready to be sent.
type Entry[E any] struct {
	Content E
	Size    int
	Group   string // the messages of one group must keep their order; empty if there is no order

	index int // in the batch of records
}

// A Sink implements outgoing.Broker.
type Sink[E any] struct {
	Service Service[E]
	// ContentCodes are the error codes that concern the content of a message. SenderFault alone does not show that: it also covers
	// throttling and missing permissions.
	ContentCodes []string
	// CheckEvery, if positive, is the age at which a Check is repeated before more is sent.
	CheckEvery time.Duration

	checked atomic.Pointer[check] // nil before the first success
}

type check struct {
	Limits
	at time.Time
}

// Check implements outgoing.Broker.
func (s *Sink[E]) Check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	began := time.Now()
	limits, err := s.Service.Check(ctx)
	if err == nil {
		s.checked.Store(&check{limits, began})
	}
	return err
}

// Send implements outgoing.Broker.
func (s *Sink[E]) Send(ctx context.Context, partition int32, messages []mapping.Message) ([]bool, error) {
	entries, largest := make([]Entry[E], len(messages)), 0
	for i, m := range messages {
		e, err := s.Service.Entry(m, partition)
		if err != nil {
			return nil, stream.Permanent(fmt.Errorf("cannot send to %s: %w", s.Service, err))
		}
		e.index = i
		entries[i], largest = e, max(largest, e.Size)
	}
	limits, err := s.limitsFor(ctx, largest)
	if err != nil {
		return nil, err
	}
	accepted := make([]bool, len(messages))
	send := func(ctx context.Context, batch []Entry[E]) error { return s.sendBatch(ctx, batch, accepted) }
	for _, round := range rounds(entries) {
		if err := InParallel(ctx, requests(round, limits.Request), send); err != nil {
			return accepted, fmt.Errorf("cannot send to %s: %w", s.Service, err)
		}
	}
	return accepted, nil
}

// limitsFor returns a permanent error if a message of the given size is too large. It reads the limit again before that, because it
// may have been raised.
func (s *Sink[E]) limitsFor(ctx context.Context, size int) (Limits, error) {
	if last := s.checked.Load(); last == nil || size > last.Message || s.CheckEvery > 0 && time.Since(last.at) >= s.CheckEvery {
		if err := s.Check(ctx); err != nil {
			return Limits{}, errors.New(err.Error()) // no message is at fault, even if the error is permanent
		}
	}
	limits := s.checked.Load().Limits
	if size > limits.Message {
		return limits, stream.Permanent(fmt.Errorf("a record cannot be sent: its message has %d bytes with its attributes, "+
			"but the %s of %s is %d; make its value or headers smaller before Into", size, limits.Setting, s.Service, limits.Message))
	}
	return limits, nil
}

// rounds divides entries so that round n holds the nth message of each group. One entry of a request can fail while the next succeeds,
// so two messages of a group must never be in flight together. Entries without a group all go into the first round.
func rounds[E any](entries []Entry[E]) (all [][]Entry[E]) {
	if entries[0].Group == "" {
		return [][]Entry[E]{entries}
	}
	seen := map[string]int{}
	for _, e := range entries {
		n := seen[e.Group]
		if seen[e.Group]++; n == len(all) {
			all = append(all, nil)
		}
		all[n] = append(all[n], e)
	}
	return all
}

// requests divides entries into batches that fit one request each.
func requests[E any](entries []Entry[E], maxBytes int) (batches [][]Entry[E]) {
	from, size := 0, 0
	for i, e := range entries {
		if i-from == MaxEntries || i > from && size+e.Size > maxBytes {
			batches, from, size = append(batches, entries[from:i]), i, 0
		}
		size += e.Size
	}
	return append(batches, entries[from:])
}

// sendBatch sends one request, and marks the messages that the service has accepted.
func (s *Sink[E]) sendBatch(ctx context.Context, batch []Entry[E], accepted []bool) error {
	contents := make([]E, len(batch))
	for i, e := range batch {
		contents[i] = e.Content
	}
	outcomes, err := s.Service.Send(ctx, contents)
	var response interface{ HTTPStatusCode() int }
	isTooLarge := errors.As(err, &response) && response.HTTPStatusCode() == http.StatusRequestEntityTooLarge // it has no error code
	if isTooLarge || err != nil && slices.Contains(s.ContentCodes, ErrorCode(err)) {
		return stream.Permanent(err)
	}
	for i, failure := range outcomes {
		switch {
		case failure == nil:
			accepted[batch[i].index] = true
		case err != nil:
		case failure.SenderFault && slices.Contains(s.ContentCodes, failure.Code):
			err = stream.Permanent(failure)
		default:
			err = failure
		}
	}
	return err
}
