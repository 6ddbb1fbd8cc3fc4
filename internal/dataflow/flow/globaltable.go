package flow

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/store"
)

// A Global is a global table: it is fully replicated on each instance and shared by all tasks. One goroutine writes it
// while tasks read concurrently.
type Global interface {
	// Change converts a record to a row change. It returns false if the record is dropped or rejected.
	Change(c *Context, rec *kgo.Record) (store.Change, bool)
	// Write applies changes in order, atomically with the topic offsets e that they reach.
	Write(changes []store.Change, e store.Extent) error
	// Show makes the table, which is current up to e, available to interactive queries; see store.DB.GlobalView.
	Show(e store.Extent)
	// Clear removes all rows. It must not run concurrently with lookups.
	Clear() error
	// Rows returns the number of rows.
	Rows() int64
	// Each calls f with every row until it returns false.
	Each(f func(key, value any) bool) error
	// Close releases the table. No lookups may follow.
	Close()
}
