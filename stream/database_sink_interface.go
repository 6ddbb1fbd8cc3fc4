package stream

import (
	"context"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// ErrFenced is the error that [Database.Apply] must return to an outdated writer: one whose topic partition has since
// been taken over by a newer call of [Database.Claim], for example after a rebalance.
var ErrFenced = flow.ErrFenced

// Database is the interface that an external database implements to receive a stream exactly once through
// [Stream.Into].
//
// Weir first commits the records to an internal Kafka topic, each partition of which is called a [Log]. To copy a
// partition to the database, Weir calls Claim, which makes it the only writer of that partition, and then Apply for
// each batch of records. Apply stores the batch and its Kafka offset in one database transaction, so a crash neither
// loses nor repeats a record.
//
// Methods are called concurrently for different partitions. The context of each call times out after two minutes. Any
// error other than [ErrFenced] or a [Permanent] error is retried indefinitely. After a failed Apply, Weir calls Claim
// again and resumes after the offset that it returns. Batches that fail are retried in smaller batches.
type Database[K, V any] interface {
	// Check verifies that records can be written, for example that the table and its columns exist. A Permanent error
	// stops the app. Check is called at startup, and again before an Apply failure is attributed to a record.
	Check(ctx context.Context) error

	// Claim makes the caller the only writer of the topic partition log: Apply must reject earlier writers from now on.
	// It returns a fencing token that includes the last Kafka offset stored for the partition.
	Claim(ctx context.Context, log Log) (Claim, error)

	// Apply writes records, which may be empty, and the Kafka offset position in one database transaction. It must
	// return ErrFenced if Claim has been called for the partition again since claim was issued. It returns a
	// [Permanent] error only if the content of a record is rejected; that record is retried on its own and then handled
	// by the stream's error policy.
	Apply(ctx context.Context, claim Claim, records []Record[K, V], position int64) error
}

// Log identifies the Kafka topic partition from which records are written to a [Database].
type Log struct {
	Topic     string
	ID        string // Kafka topic ID; a recreated topic has a new ID and counts as a new log
	Partition int32
}

// Claim is the fencing token that [Database.Claim] returns. Only the holder of the newest token for a Kafka topic
// partition may write the records of that partition to the database.
type Claim struct {
	Log      Log
	Epoch    int64 // greater than that of every earlier claim of this log
	Position int64 // offset of the last record written to the database, or -1 if there is none
}
