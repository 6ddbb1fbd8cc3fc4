package inventory

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// Log reads and writes the inventory topic. All records share one key, so compaction keeps only the last.
//
// Updates use optimistic concurrency: a record is valid only if its writer had read the preceding valid record. Each
// writer reads back the outcome and supersedes its own invalid record. An invalid record can survive compaction only if
// its writer crashes first and no instance starts before the segment rolls (a week by default).
type Log struct {
	Topic   string
	Options []kgo.Opt // Kafka client options
}

const (
	requestTimeout = 30 * time.Second // per read or write
	key            = "inventory"
)

// Read returns the latest valid inventory, or nil, and the end offset of the log. If the last record is invalid, stale
// is its write ID.
func (l *Log) Read(ctx context.Context) (inv *Inventory, end int64, stale string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	consumer, err := topicio.NewConsumer(l.Options...)
	if err != nil {
		return nil, 0, "", err
	}
	defer consumer.Close()
	bounds, err := topicio.Bounds(ctx, consumer.Client, topicio.HighWatermark, l.Topic)
	if err != nil {
		return nil, 0, "", err
	}
	p, at := client.Partition(l.Topic, 0), int64(-1) // at is the offset of the latest valid record
	for r, err := range topicio.ScanWith(ctx, consumer, topicio.Ranges{p: bounds[p]}) {
		if err != nil {
			return nil, 0, "", err
		}
		read, err := decode(l.Topic, r.Value)
		if err != nil {
			return nil, 0, "", err
		}
		if stale = read.By; at < read.Read {
			inv, at, stale = read, r.Offset, ""
		}
	}
	return inv, bounds[p].To, stale, nil
}

// write appends an inventory that is based on reading the log up to end.
func (l *Log) write(ctx context.Context, inv *Inventory, end int64, by string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	inv = inv.Clone()
	inv.Layout, inv.Read, inv.By = layoutOf(inv), end, by
	value, err := json.Marshal(inv)
	if err != nil {
		return err
	}
	// An idempotent producer cannot cancel an in-flight record during a broker outage. Duplicates are harmless here.
	cl, err := client.NewKgo(append(l.Options[:len(l.Options):len(l.Options)], kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DisableIdempotentWrite())...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: l.Topic, Key: []byte(key), Value: value}).FirstErr(); err != nil {
		return fmt.Errorf("cannot write to topic %s: %w", l.Topic, err)
	}
	return nil
}

// maxAttempts bounds the retries of Update. Each conflict means that another writer succeeded.
const maxAttempts = 100

// Update applies change to the current inventory (nil if there is none) and writes the result, retrying on conflicts.
// If change fails, the inventory is unchanged. wrote reports whether this call wrote the returned inventory.
func (l *Log) Update(ctx context.Context, change func(*Inventory) (*Inventory, error)) (inv *Inventory, wrote bool, err error) {
	by := ""
	for range maxAttempts {
		current, end, stale, err := l.Read(ctx)
		if err != nil {
			return nil, false, err
		}
		next, changeErr := change(current)
		if changeErr != nil {
			next = current
		}
		// Supersede a trailing invalid record on the first attempt, since its writer may have crashed. Later, only
		// supersede our own.
		repair := stale != "" && (by == "" || by == stale)
		if !repair && (changeErr != nil || current.equal(next)) {
			return current, current != nil && current.By == by, changeErr
		}
		by = uuid.NewString()
		if err := l.write(ctx, next, end, by); err != nil && !isProducerStateError(err) {
			return current, false, errors.Join(changeErr, err)
		}
	}
	return nil, false, fmt.Errorf("topic %s: cannot update the list of internal topics stored there: too many conflicting writes by "+
		"other instances; try again when they have finished starting", l.Topic)
}

// isProducerStateError reports whether err concerns the producer's ID, epoch or sequence. A retry is safe: it rereads
// the log and uses a new producer.
func isProducerStateError(err error) bool {
	for _, no := range []error{
		kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.UnknownProducerID, kerr.OutOfOrderSequenceNumber, kerr.InvalidProducerIDMapping,
		kerr.InvalidTxnState, kerr.TransactionAbortable, kerr.ConcurrentTransactions,
	} {
		if errors.Is(err, no) {
			return true
		}
	}
	return false
}
