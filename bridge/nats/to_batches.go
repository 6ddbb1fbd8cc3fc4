package nats

import (
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/stream"
)

// Headers of atomic batches.
const (
	batchIDHeader       = "Nats-Batch-Id"
	batchSequenceHeader = "Nats-Batch-Sequence"
	batchCommitHeader   = "Nats-Batch-Commit"
	// batchHeaderBytes is an upper bound of what the first two add to a message.
	batchHeaderBytes = 80
)

const (
	maxBatchMessages = 1000 // the server's default, including the position message
	maxOpenBatches   = 8    // per target; by default a stream allows 50
)

// A batchWriter publishes atomic batches, each of which ends with the position of its last record.
//
// The position message is stored only if the previous one on its subject is the writer's own, and the batch only with it. So a
// repeated batch stores nothing, and a claim, which is a position message too, fences all earlier writers. It is the last message
// rather than the first, so that the stream's limits remove it last, and a stream that loses its tail loses the position first.
type batchWriter struct {
	js          jetstream.JetStream
	prefix      string
	openBatches chan struct{} // a semaphore
	batchSize   atomic.Int64  // lowered if the server has a lower limit

	mu     sync.Mutex
	claims map[stream.Log]*claimState // the newest claim of each log
}

// A claimState belongs to the holder of the claim. Only epoch, which is constant, may be read by others.
type claimState struct {
	epoch   int64
	stream  string
	subject string // of the position messages
	storedPosition
	backup positionBackup
}

func newBatchWriter(js jetstream.JetStream, prefix string) *batchWriter {
	w := &batchWriter{js: js, prefix: prefix, openBatches: make(chan struct{}, maxOpenBatches), claims: map[stream.Log]*claimState{}}
	w.batchSize.Store(maxBatchMessages)
	return w
}

// write publishes messages, which may be empty, and advances the claim's position. After an error, some batches may be stored.
func (w *batchWriter) write(ctx context.Context, claim stream.Claim, messages []outgoing, position int64) error {
	w.mu.Lock()
	c := w.claims[claim.Log]
	w.mu.Unlock()
	if c == nil || c.epoch != claim.Epoch {
		return stream.ErrFenced
	}
	for more := true; more; {
		n := w.batchLength(messages)
		reached := position
		if more = n < len(messages); more {
			reached = messages[n-1].offset
		}
		if err := w.commit(ctx, c, messages[:n], reached); err != nil {
			return err
		}
		messages = messages[n:]
	}
	return c.backup.save(ctx, c.storedPosition)
}

// batchLength returns how many of the messages fit into one batch.
func (w *batchWriter) batchLength(messages []outgoing) (n int) {
	for limit, bytes := min(len(messages), int(w.batchSize.Load())-1), 0; n < limit && bytes < maxInFlightBytes; n++ {
		bytes += messages[n].size()
	}
	return n
}

// commit stores messages and the position atomically, or returns stream.ErrFenced if the position message has changed.
func (w *batchWriter) commit(ctx context.Context, c *claimState, messages []outgoing, position int64) error {
	select {
	case w.openBatches <- struct{}{}:
		defer func() { <-w.openBatches }()
	case <-ctx.Done():
		return ctx.Err()
	}
	in, err := openInbox(w.js.Conn(), 16)
	if err != nil {
		return err
	}
	defer in.close()
	last := &natsgo.Msg{Subject: c.subject, Reply: in.replySubject(0), Header: natsgo.Header{
		positionHeader:                      {strconv.FormatInt(position, 10)},
		jetstream.ExpectedLastSubjSeqHeader: {strconv.FormatUint(c.Sequence, 10)},
	}}
	if len(messages) > 0 {
		id := []string{rand.Text()}
		for i := range messages {
			m := &messages[i].Msg
			m.Header[batchIDHeader], m.Header[batchSequenceHeader] = id, []string{strconv.Itoa(i + 1)}
			if err := in.conn.PublishMsg(m); err != nil {
				return err
			}
		}
		last.Header[batchIDHeader], last.Header[batchSequenceHeader] = id, []string{strconv.Itoa(len(messages) + 1)}
		last.Header[batchCommitHeader] = []string{"1"}
	}
	if err := in.conn.PublishMsg(last); err != nil {
		return err
	}
	_, sequence, err := awaitAck(ctx, in, c.stream)
	switch {
	case err == nil:
		c.Offset, c.Sequence = position, sequence
	case hasErrorCode(err, errCodeWrongLastSequence), hasErrorCode(err, errCodeSequenceInUse):
		// Also if the stream's limits have removed the position message. The next claim restores it.
		return fmt.Errorf("%w: %w", stream.ErrFenced, err)
	case hasErrorCode(err, errCodeBatchTooLarge):
		w.batchSize.Store(max(2, int64(len(messages)+1)/2))
	}
	return err
}
