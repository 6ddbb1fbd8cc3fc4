package sqs

import (
	"context"
	"fmt"
	"slices"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/weirstream/weir/bridge/internal/amazon"
)

// deleteAttempts is how often a deletion is sent while SQS reports a fault of its own for the entry. The SDK retries only whole requests.
const deleteAttempts = 3

// keepInvisible extends each lease by the visibility timeout once a third of it has passed, which leaves time for several attempts.
func (r *receiver) keepInvisible(ctx context.Context) {
	ticker := time.NewTicker(r.visibility / 6)
	defer ticker.Stop()
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		bounded, cancel := context.WithTimeout(ctx, r.visibility/2) // a request that hangs must not use up the timeout
		err := r.setVisibility(bounded, r.leasesOlderThan(r.visibility/3), r.visibility)
		if cancel(); err != nil && !failing && ctx.Err() == nil {
			r.log.Warn("cannot extend the visibility timeout of SQS messages; they may be delivered twice, and then reach Kafka twice "+
				"with the same event-id header; the source keeps trying", "queue", r.url, "error", err)
		}
		failing = err != nil
	}
}

// leasesOlderThan returns the leases that were last renewed at least age ago, oldest first.
func (r *receiver) leasesOlderThan(age time.Duration) (leases []*lease) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for l := range r.held {
		if !l.lapsed && time.Since(l.renewed) >= age {
			leases = append(leases, l)
		}
	}
	slices.SortFunc(leases, func(a, b *lease) int { return a.renewed.Compare(b.renewed) })
	return leases
}

// setVisibility makes messages invisible for timeout from now on. The failure of one entry does not hold up the others.
func (r *receiver) setVisibility(ctx context.Context, leases []*lease, timeout time.Duration) error {
	var failed error // guarded by r.mu
	batches := slices.Collect(slices.Chunk(leases, amazon.MaxEntries))
	err := amazon.InParallel(ctx, batches, func(ctx context.Context, batch []*lease) error {
		in, sent := &awssqs.ChangeMessageVisibilityBatchInput{QueueUrl: &r.url}, time.Now()
		for i, l := range batch {
			in.Entries = append(in.Entries, types.ChangeMessageVisibilityBatchRequestEntry{
				Id: amazon.EntryID(i), ReceiptHandle: l.handle, VisibilityTimeout: int32(timeout / time.Second),
			})
		}
		out, err := r.client.ChangeMessageVisibilityBatch(ctx, in)
		if err != nil {
			return err
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		id := func(e types.ChangeMessageVisibilityBatchResultEntry) *string { return e.Id }
		for i, failure := range entryErrors(len(batch), out.Successful, id, out.Failed) {
			switch l := batch[i]; {
			case failure == nil:
				l.renewed = sent
			case !l.committed:
				l.lapsed, failed = blamesHandle(failure), failure
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return failed
}

// blamesHandle reports whether an entry failed because its receipt handle has expired, so that repeating the request cannot help.
func blamesHandle(e *amazon.EntryError) bool {
	switch e.Code {
	case "ReceiptHandleIsInvalid", "InvalidParameterValue", "MessageNotInflight", "AWS.SimpleQueueService.MessageNotInflight":
		return true
	}
	return false
}

// delete deletes messages whose records are committed.
func (r *receiver) delete(ctx context.Context, leases []*lease) error {
	r.mu.Lock()
	for _, l := range leases {
		l.committed = true
	}
	r.mu.Unlock()
	batches := slices.Collect(slices.Chunk(leases, amazon.MaxEntries))
	err := amazon.InParallel(ctx, batches, func(ctx context.Context, batch []*lease) (err error) {
		for attempt := 0; attempt < deleteAttempts && len(batch) > 0; attempt++ {
			batch, err = r.deleteBatch(ctx, batch)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot delete messages from SQS queue %s, so they will be delivered again: %w", r.url, err)
	}
	return nil
}

// deleteBatch sends one request. With an error it returns the entries that are worth sending again.
func (r *receiver) deleteBatch(ctx context.Context, batch []*lease) (again []*lease, _ error) {
	in := &awssqs.DeleteMessageBatchInput{QueueUrl: &r.url, Entries: make([]types.DeleteMessageBatchRequestEntry, len(batch))}
	for i, l := range batch {
		in.Entries[i] = types.DeleteMessageBatchRequestEntry{Id: amazon.EntryID(i), ReceiptHandle: l.handle}
	}
	out, err := r.client.DeleteMessageBatch(ctx, in)
	if err != nil {
		return nil, err
	}
	var expired error
	id := func(e types.DeleteMessageBatchResultEntry) *string { return e.Id }
	r.mu.Lock()
	for i, failure := range entryErrors(len(batch), out.Successful, id, out.Failed) {
		switch {
		case failure == nil:
			r.forget(batch[i])
		case blamesHandle(failure):
			r.forget(batch[i])
			expired = failure
		default:
			again, err = append(again, batch[i]), failure
		}
	}
	r.mu.Unlock()
	if expired != nil {
		r.log.Warn("cannot delete SQS messages whose receipt handles have expired; they may be delivered twice, and then "+
			"reach Kafka twice with the same event-id header", "queue", r.url, "error", expired)
	}
	return again, err
}
