package streamtest

import (
	"context"
	"slices"
	"sync"

	"github.com/weirstream/weir/stream"
)

// A Database is an in-memory [stream.Database] for testing topologies that end with [stream.Stream.Into]. Like a real
// one, it stores records atomically with their changelog position and rejects writes from fenced writers. It is safe
// for use by several apps and goroutines.
type Database[K, V any] struct {
	// Before, if not nil, is called before each batch is written. If it returns an error, nothing is written. A
	// [stream.Permanent] error simulates a rejected record; any other error simulates an unavailable database.
	Before func(records []stream.Record[K, V]) error
	// After, if not nil, is called after each batch is written. An error simulates a successful write whose response
	// was lost.
	After func(records []stream.Record[K, V]) error

	mu      sync.Mutex
	claims  map[stream.Log]stream.Claim
	records []stream.Record[K, V]
	driver  *Driver // the driver that writes to the database, if any
}

// NewDatabase returns an empty in-memory database that stands in for a real database sink in tests. Pass it to
// [stream.Stream.Into], and check what the topology wrote with [Database.Records]. It needs no cleanup.
func NewDatabase[K, V any]() *Database[K, V] {
	return &Database[K, V]{claims: map[stream.Log]stream.Claim{}}
}

// Records returns all stored records in write order, which is stream order within each task. If a [Driver] runs the
// app, Records first commits and applies any pending output.
func (db *Database[K, V]) Records() []stream.Record[K, V] {
	d := db.writtenBy()
	if d != nil {
		d.flushDatabases()
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	if d != nil && len(db.records) > 0 {
		d.opts.observer.markSeen()
	}
	return slices.Clone(db.records)
}

// Check implements the startup check of [stream.Database]. It always returns nil, because an in-memory database needs
// no setup.
func (db *Database[K, V]) Check(context.Context) error { return nil }

func (db *Database[K, V]) writtenBy() *Driver {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.driver
}

// Claim makes the caller the only writer for log, the Kafka changelog partition whose records are copied to the
// database. It returns a new epoch, which fences earlier writers, and the last stored offset, or -1 if there is none.
// It implements [stream.Database].
func (db *Database[K, V]) Claim(ctx context.Context, log stream.Log) (stream.Claim, error) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.driver, _ = ctx.Value(driverKey{}).(*Driver)
	claim, known := db.claims[log]
	if !known {
		claim = stream.Claim{Log: log, Position: -1}
	}
	claim.Epoch++
	db.claims[log] = claim
	return claim, nil
}

// Apply atomically stores a batch of records together with position, the Kafka changelog offset that the batch reaches.
// claim is the result of [Database.Claim]; if another writer has called Claim for that partition since, Apply stores
// nothing and returns [stream.ErrFenced]. It implements [stream.Database].
func (db *Database[K, V]) Apply(_ context.Context, claim stream.Claim, records []stream.Record[K, V], position int64) error {
	if db.Before != nil {
		if err := db.Before(records); err != nil {
			return err
		}
	}
	db.mu.Lock()
	last := db.claims[claim.Log]
	if last.Epoch != claim.Epoch {
		db.mu.Unlock()
		return stream.ErrFenced
	}
	last.Position = position
	db.claims[claim.Log] = last
	db.records = append(db.records, records...)
	db.mu.Unlock()
	if db.After != nil {
		return db.After(records)
	}
	return nil
}
