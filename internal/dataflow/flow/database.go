package flow

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrFenced is what a Database says to a claim that another has followed.
var ErrFenced = errors.New("another instance writes this part now")

// A Database is one that holds a stream. It knows the types of the records, which whoever hands it a log does not.
type Database struct {
	// Check says what is missing for records to be written.
	Check func(ctx context.Context) error
	// Claim makes the caller the only one that can write what a partition of a log says; id is the topic's.
	Claim func(ctx context.Context, topic, id string, partition int32) (*Claim, error)
}

// A Claim is the right to write what a partition of a log says.
type Claim struct {
	Position int64 // offset of the last record that the database holds; -1 before the first
	// Apply writes records and position in one transaction. A record that cannot be decoded is a *RecordError, one that the
	// database refuses a *PermanentError, and a claim that another has followed ErrFenced.
	Apply func(ctx context.Context, records []*kgo.Record, position int64) error
}
