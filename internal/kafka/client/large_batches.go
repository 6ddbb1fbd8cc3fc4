package client

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sys/sleep"
)

// largeBatches decompresses the batches of one consumer, and takes the memory for large ones from a BatchBudget.
//
// The size of a batch shows only when it is decompressed. So each is tried with a low limit, and one that exceeds it waits for its turn
// and is decompressed again. Meanwhile, the consumer fetches nothing from that broker. The memory returns to the budget when the batch has
// left franz-go's buffer, and the consumer has finished with the records; see release.
//
// It is safe for concurrent use.
type largeBatches struct {
	budget *BatchBudget
	limit  batchLimit
	share  int64 // a batch that takes more is large
	trial  kgo.Decompressor
	full   func() (kgo.Decompressor, error) // only for the batch that has the turn
	client *kgo.Client

	failedBytes atomic.Int64 // see try
	hasRefused  atomic.Bool  // a batch was beyond the limit
	isPolling   atomic.Bool  // the consumer is in Poll, and so holds no records
	count       atomic.Int32 // of held, so that ordinary batches and polls take no lock

	mu   sync.Mutex
	held []*largeBatch
}

// A largeBatch is a claim on a BatchBudget.
type largeBatch struct {
	bytes        int64 // once decoded; 0 while unknown
	decompressed int   // its length, by which onRead recognizes it; 0 after that
	broker       int32
	bufferedBy   time.Time // franz-go reports neither when it buffers a batch nor when it discards one
	isReplaced   bool      // its broker has sent another response, which franz-go requests only when this one has left the buffer
}

const (
	// ordinaryBytes is the decompressed size up to which a batch is not examined. The shortest records make 3 MiB of it.
	ordinaryBytes = 128 << 10

	// maxTurnWait limits a wait for the budget, during which franz-go can neither seek nor rebalance. The batch is then fetched again.
	maxTurnWait       = 250 * time.Millisecond
	turnCheckInterval = 2 * time.Millisecond

	// Estimates of the longest time until a batch is buffered, from when it is decompressed and from when it is decoded. If they are too
	// short, the budget admits one batch early.
	decodingTime  = 5 * time.Second
	bufferingTime = 20 * time.Millisecond
)

func newLargeBatches(budget *BatchBudget, share int64, opts []kgo.Opt) (*largeBatches, error) {
	limit, err := batchLimitOf(opts)
	if err != nil {
		return nil, err
	}
	b := &largeBatches{budget: budget, limit: limit, share: share}
	b.full = sync.OnceValues(func() (kgo.Decompressor, error) { return newSizedDecompressor(budget, limit.bytes) })
	b.trial, err = decompressorOf(min(limit.bytes, minBatchLimit), optionsNamed(opts, "WithDecompressor")...)
	return b, err
}

func exceedsDecompressor(err error) bool {
	return errors.Is(err, kgo.ErrMaxDecompress) || errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded)
}

// decompress returns errOverBudget if the batch must be fetched again.
func (b *largeBatches) decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	out, err := b.try(src, codec)
	switch {
	case err == nil && len(out) <= ordinaryBytes:
		return out, nil
	case err != nil && !exceedsDecompressor(err):
		return nil, err
	}
	batch := new(largeBatch)
	if err == nil {
		if batch.bytes = decodedBytes(out); batch.bytes <= min(b.share, b.limit.bytes) {
			return out, nil
		}
	}
	b.budget.enqueue(batch)
	defer b.budget.dequeue(batch)
	deadline := time.Now().Add(maxTurnWait)
	if batch.bytes == 0 {
		if !b.awaitTurn(batch, deadline) {
			return nil, errOverBudget
		}
		if out, err = b.decompressFully(src, codec); err != nil {
			return nil, err
		}
		batch.bytes, deadline = decodedBytes(out), time.Now() // it must not wait, because it would hold the memory meanwhile
	}
	switch {
	case batch.bytes > b.limit.bytes && !b.limit.isUsers:
		return nil, b.refuse()
	case batch.bytes <= b.share:
		return out, nil
	case !b.awaitTurn(batch, deadline):
		return nil, errOverBudget
	}
	b.hold(batch, len(out))
	return out, nil
}

// try decompresses with the low limit, unless the batch is about as large on the wire as the last one that has exceeded it.
func (b *largeBatches) try(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if failed := b.failedBytes.Load(); failed > 0 && int64(len(src)) >= failed-failed/8 {
		return nil, kgo.ErrMaxDecompress
	}
	out, err := b.trial.Decompress(src, codec)
	if err != nil && exceedsDecompressor(err) {
		b.failedBytes.Store(int64(len(src)))
	}
	return out, err
}

func (b *largeBatches) decompressFully(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	full, err := b.full()
	if err != nil {
		return nil, err
	}
	out, err := full.Decompress(src, codec)
	if exceedsDecompressor(err) {
		return nil, b.refuse()
	}
	if err == nil && len(out) <= minBatchLimit {
		b.failedBytes.Store(0)
	}
	return out, err
}

func (b *largeBatches) refuse() error {
	b.hasRefused.Store(true)
	return kgo.ErrMaxDecompress
}

func (b *largeBatches) awaitTurn(batch *largeBatch, deadline time.Time) bool {
	for !b.budget.admits(batch, b.limit.bytes) {
		if !time.Now().Before(deadline) || sleep.For(b.client.Context(), turnCheckInterval) != nil {
			return false
		}
		b.release(b.isPolling.Load) // a poll does not return for a batch that was aborted or discarded
	}
	return true
}

func (b *largeBatches) hold(batch *largeBatch, decompressed int) {
	b.budget.add(batch.bytes)
	b.budget.expect(batch.bytes)
	b.mu.Lock()
	defer b.mu.Unlock()
	batch.decompressed, batch.bufferedBy = decompressed, time.Now().Add(decodingTime)
	b.held = append(b.held, batch)
	b.count.Add(1)
}

// onRead notes that a batch of a broker was decoded.
func (b *largeBatches) onRead(broker int32, decompressed int) {
	if b.count.Load() == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.IndexFunc(b.held, func(batch *largeBatch) bool { return batch.decompressed == decompressed }); i >= 0 {
		batch := b.held[i]
		batch.decompressed, batch.broker, batch.bufferedBy = 0, broker, time.Now().Add(bufferingTime)
	}
}

// onResponse notes that a broker has sent a fetch response.
func (b *largeBatches) onResponse(broker int32) {
	if b.count.Load() == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, batch := range b.held {
		if batch.decompressed == 0 && batch.broker == broker {
			batch.isReplaced = true
		}
	}
}

// release returns the memory of the batches that have left franz-go's buffer. If there are any, it first calls drop, which reports
// whether the consumer now holds none of the records that it has polled.
func (b *largeBatches) release(drop func() bool) {
	if b.count.Load() == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now, isEmpty := time.Now(), b.client.BufferedFetchRecords() == 0
	hasLeft := func(batch *largeBatch) bool { return batch.isReplaced || (isEmpty && now.After(batch.bufferedBy)) }
	if slices.ContainsFunc(b.held, hasLeft) && drop() {
		b.forget(hasLeft)
	}
}

// close returns all memory.
func (b *largeBatches) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.forget(func(*largeBatch) bool { return true })
}

// forget returns the memory of some batches. b.mu must be held.
func (b *largeBatches) forget(isReleased func(*largeBatch) bool) {
	for _, batch := range b.held {
		if isReleased(batch) {
			b.budget.add(-batch.bytes)
		}
	}
	b.held = slices.DeleteFunc(b.held, isReleased)
	b.count.Store(int32(len(b.held)))
}

// explain gives the errors of refused batches their remedy.
func (b *largeBatches) explain(fetches kgo.Fetches) kgo.Fetches {
	if b.hasRefused.Load() {
		b.limit.explain(fetches)
	}
	return fetches
}
