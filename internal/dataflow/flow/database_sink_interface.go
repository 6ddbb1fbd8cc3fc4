package flow

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/tablehooks"
)

// ErrFenced is returned for a write under a Claim that a newer claim has superseded.
var ErrFenced = errors.New("fenced: another instance now writes this partition to the sink database")

// A Database is the untyped interface to a database sink. It decodes the sink's changelog records, so callers need not
// know their types.
type Database struct {
	tablehooks.Traits
	// Check returns an error if the database is not set up to accept the records.
	Check func(ctx context.Context) error
	// Claim makes the caller the only writer for a changelog partition, fencing earlier writers. id is the topic ID.
	Claim func(ctx context.Context, topic, id string, partition int32) (*Claim, error)
}

// A Claim grants exclusive access for applying one changelog partition to the database.
type Claim struct {
	Position int64 // offset of the last applied record; -1 if there is none
	// Apply writes records and position in one transaction. It returns a *RecordError if a record cannot be decoded, a
	// *PermanentError if the database rejects one, and ErrFenced if the claim was superseded.
	Apply func(ctx context.Context, records []*kgo.Record, position int64) error
	// Replace is like Apply, but also deletes all other rows. It requires HoldsTable.
	Replace func(ctx context.Context, r tablehooks.Replacement[*kgo.Record]) error
}
