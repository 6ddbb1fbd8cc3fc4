package stream

import (
	"context"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// ErrFenced is what a [Database] says to a claim that another has followed.
var ErrFenced = flow.ErrFenced

// A Database keeps what a stream says, and in the same transaction how far it has got in the stream's log. So what it holds is
// the log up to a position, at every moment and after every crash: each record counts once.
//
// Its methods are called by several goroutines, for different logs. An error that is neither ErrFenced nor [Permanent] is a
// trouble that passes: it is tried again, for as long as it takes. What an Apply that failed has done is never guessed: the log
// is claimed anew, and goes on behind the position that the claim tells. A call has two minutes, after which its context ends; records
// that fail together come in smaller batches.
type Database[K, V any] interface {
	// Check says what is missing for records to be written, such as a table or a column: a Permanent error, which ends the run.
	// It is called before anything is done, and again before a record is blamed for what Apply refuses.
	Check(ctx context.Context) error

	// Claim makes the caller the only one that can write what log says, until the next claim, and tells how far that stands.
	Claim(ctx context.Context, log Log) (Claim, error)

	// Apply writes records and position in one transaction: all, or nothing. It fails with ErrFenced once another has claimed
	// the log, and with a [Permanent] error only if it refuses what a record says: that record then meets the stream's error
	// policy, once it was tried alone. There may be no records, only a position.
	Apply(ctx context.Context, claim Claim, records []Record[K, V], position int64) error
}

// Log names the log of which a [Database] holds a part: one partition of a topic.
type Log struct {
	Topic     string
	ID        string // of the topic: a topic that is deleted and made again has another one, and begins anew
	Partition int32
}

// Claim is the right to write what a log says.
type Claim struct {
	Log      Log
	Epoch    int64 // greater than that of every earlier claim of this log
	Position int64 // offset of the last record that the database holds; -1 before the first
}
