package outbox

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/runtime/ingest"
)

// Source supplies outbox events to a [Relay]. Use [Table] to create one. A Source serves one Relay call at a time.
type Source interface {
	// validate checks the options without connecting.
	validate() error
	// open connects on behalf of the named relay. It ends any earlier session.
	open(ctx context.Context, relay string) error
	// claim blocks until the caller holds the outbox's lease. It calls standingBy whenever it finds the lease taken.
	claim(ctx context.Context, standingBy func(holder string)) (takeover, error)
	// discard deletes an inherited batch that has been published.
	discard(ctx context.Context, b inheritedBatch) error
	// next discards batches up to published and blocks until the next one is available. A batch keeps its number and
	// content until it is published, even across crashes.
	next(ctx context.Context, published int64) (batch, error)
	// release gives up the lease, so that another relay can take over immediately.
	release(ctx context.Context)

	// backlog measures the events that are in the outbox. It may be called concurrently with the other methods.
	backlog(ctx context.Context) (backlog, error)
	// status returns the state of the relay that uses the source.
	status() *status
}

// errFenced is returned by a [Source] after another relay has taken over the lease.
var errFenced = errors.New("another relay has taken over publishing the outbox")

// identity determines the Kafka resources through which a relay's batches are published.
type identity struct {
	name string // the relay's ID
	key  string // distinguishes relays of the same name in different databases
}

func (i identity) inKafka() ingest.Identity {
	return ingest.Identity{Name: i.name + "-relay", Key: i.key}
}

// takeover is the result of acquiring the lease.
type takeover struct {
	own       identity
	inherited []inheritedBatch // must be published and discarded before any other batch
}

// batch is a set of events published in one Kafka transaction.
type batch struct {
	number int64
	events []*kgo.Record
}

// inheritedBatch is a batch that a relay with another ID chose and may or may not have published.
type inheritedBatch struct {
	batch
	from identity
	seqs []int64
}

// backlog describes the events that are waiting in the outbox.
type backlog struct {
	events int64
	oldest time.Duration // age of the first one
}
