package stream

import (
	"context"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// ErrFenced is returned by [Database.Apply] when a newer claim on the same log has superseded the caller's claim.
var ErrFenced = flow.ErrFenced

// Database is an external sink with exactly-once delivery; see [Stream.Into]. It writes records, and the offset that it
// has reached in their Kafka log, in one database transaction. Its contents therefore always match a prefix of the log,
// even after a crash.
//
// Methods are called concurrently for different logs. The context of each call times out after two minutes. Any error
// other than [ErrFenced] or a [Permanent] error is treated as transient and retried indefinitely. After a failed Apply,
// Weir claims the log again and resumes after the returned position. Batches that fail are retried in smaller batches.
type Database[K, V any] interface {
	// Check verifies that records can be written, for example that the table and its columns exist. A Permanent error
	// stops the app. Check is called at startup, and again before an Apply failure is attributed to a record.
	Check(ctx context.Context) error

	// Claim makes the caller the exclusive writer for log, fencing earlier claims, and returns the stored position.
	Claim(ctx context.Context, log Log) (Claim, error)

	// Apply atomically writes records and position. records may be empty. It must return ErrFenced if the log has been
	// claimed again, and a [Permanent] error only if the content of a record is rejected. That record is retried on its
	// own and then handled by the stream's error policy.
	Apply(ctx context.Context, claim Claim, records []Record[K, V], position int64) error
}

// Log identifies the Kafka topic partition from which records are written to a [Database].
type Log struct {
	Topic     string
	ID        string // Kafka topic ID; a recreated topic has a new ID and counts as a new log
	Partition int32
}

// Claim is a fencing token that makes its holder the only writer of a [Log] to a [Database].
type Claim struct {
	Log      Log
	Epoch    int64 // greater than that of every earlier claim of this log
	Position int64 // offset of the last record written to the database, or -1 if there is none
}
