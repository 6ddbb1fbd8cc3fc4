package sqs

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/weirstream/weir/bridge/internal/amazon"
)

const (
	longPollSeconds  = 20 // the maximum, which makes an idle queue cheapest
	extraPollSeconds = 1
	// A receiver starts no request while it holds this much. The requests in flight can add ten messages each.
	maxHeldMessages = 2000
	maxHeldBytes    = 16 << 20
	maxBatchBytes   = 8 << 20 // per Kafka transaction
	releaseTimeout  = 5 * time.Second
)

// A lease is a received message that has not been deleted. The receiver's mutex guards the fields from renewed on.
type lease struct {
	handle *string
	size   int

	renewed   time.Time // when the visibility timeout last started
	committed bool      // its deletion has begun, so SQS may no longer know the handle
	lapsed    bool      // SQS has refused to extend the timeout, and will deliver the message again
}

// A receiver polls a queue in the background and keeps the received messages invisible. mu guards the fields below it.
type receiver struct {
	queue
	visibility time.Duration
	log        *slog.Logger
	stop       context.CancelFunc
	running    sync.WaitGroup
	arrived    chan struct{} // signals a change of waiting or err
	backlog    chan struct{} // wakes an extra poller

	mu        sync.Mutex
	room      *sync.Cond // signals that held has shrunk, or that the receiver is closing
	held      map[*lease]struct{}
	heldBytes int
	waiting   []waitingMessage // the held messages that take has not returned, in the order of arrival
	err       error            // the first failure of a poll
}

type waitingMessage struct {
	types.Message
	lease *lease
}

func startReceiver(q queue, visibility time.Duration, log *slog.Logger) *receiver {
	ctx, stop := context.WithCancel(context.Background())
	r := &receiver{queue: q, visibility: visibility, log: log, stop: stop, arrived: make(chan struct{}, 1), held: map[*lease]struct{}{}}
	r.room, r.backlog = sync.NewCond(&r.mu), make(chan struct{}, 1)
	r.running.Go(func() {
		for r.awaitRoom(ctx) {
			r.poll(ctx, longPollSeconds)
		}
	})
	for range amazon.Concurrency - 1 {
		r.running.Go(func() { r.pollDuringBacklogs(ctx) })
	}
	r.running.Go(func() { r.keepInvisible(ctx) })
	return r
}

// pollDuringBacklogs polls from a full response until an empty one. Its polls are short, because SQS may hand messages to a poll whose
// client has gone, and they then stay invisible until their timeout.
func (r *receiver) pollDuringBacklogs(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.backlog:
		}
		for r.awaitRoom(ctx) && r.poll(ctx, extraPollSeconds) > 0 {
		}
	}
}

// awaitRoom waits until the receiver may hold more messages. It returns false if polling must end.
func (r *receiver) awaitRoom(ctx context.Context) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for ctx.Err() == nil && (len(r.held) >= maxHeldMessages || r.heldBytes >= maxHeldBytes) {
		r.room.Wait()
	}
	return ctx.Err() == nil && r.err == nil
}

// poll sends one request, and returns the number of messages that it has added.
func (r *receiver) poll(ctx context.Context, waitSeconds int32) int {
	ctx, cancel := context.WithTimeout(ctx, longPollSeconds*time.Second+amazon.RequestTimeout)
	defer cancel()
	out, err := r.client.ReceiveMessage(ctx, &awssqs.ReceiveMessageInput{
		QueueUrl: &r.url, MaxNumberOfMessages: amazon.MaxEntries, WaitTimeSeconds: waitSeconds,
		VisibilityTimeout:     int32(r.visibility / time.Second),
		MessageAttributeNames: []string{"All"}, MessageSystemAttributeNames: systemAttributes,
	})
	if err != nil {
		r.add(nil, fmt.Errorf("cannot receive from SQS queue %s: %w", r.url, err))
		return 0
	}
	if r.add(out.Messages, nil); len(out.Messages) == amazon.MaxEntries {
		signal(r.backlog)
	}
	return len(out.Messages)
}

// signal fills a channel of capacity 1, unless it is full.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// add records the result of a poll.
func (r *receiver) add(messages []types.Message, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil {
		r.err = err
	}
	for _, m := range messages {
		l := &lease{handle: m.ReceiptHandle, size: len(amazon.Text(m.Body)), renewed: time.Now()}
		for name, a := range m.MessageAttributes {
			l.size += len(name) + len(amazon.Text(a.StringValue)) + len(a.BinaryValue)
		}
		r.held[l], r.heldBytes, r.waiting = struct{}{}, r.heldBytes+l.size, append(r.waiting, waitingMessage{m, l})
	}
	signal(r.arrived)
}

// take waits for messages and returns them with their leases. It reports the failure of a poll only when no message is left.
func (r *receiver) take(ctx context.Context) ([]*lease, []types.Message, error) {
	for {
		if leases, messages, err := r.takeWaiting(); len(leases) > 0 || err != nil {
			return leases, messages, err
		}
		select {
		case <-r.arrived:
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
}

func (r *receiver) takeWaiting() (leases []*lease, messages []types.Message, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 {
		return nil, nil, r.err
	}
	for size := 0; len(r.waiting) > 0 && size < maxBatchBytes; r.waiting = r.waiting[1:] {
		w := r.waiting[0]
		leases, messages, size = append(leases, w.lease), append(messages, w.Message), size+w.lease.size
		r.waiting[0] = waitingMessage{}
	}
	return leases, messages, nil
}

// forget ends a lease. The caller must hold r.mu.
func (r *receiver) forget(l *lease) {
	delete(r.held, l)
	r.heldBytes -= l.size
	r.room.Broadcast()
}

// close stops polling, and makes the held messages visible again so that the next instance need not wait for their timeout.
func (r *receiver) close() error {
	r.mu.Lock()
	r.stop()
	r.room.Broadcast()
	r.mu.Unlock()
	r.running.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if err := r.setVisibility(ctx, r.leasesOlderThan(0), 0); err != nil {
		return fmt.Errorf("cannot release messages of SQS queue %s; they will be delivered again after the visibility timeout: %w", r.url, err)
	}
	return nil
}
