package flow

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/state"
)

// A Global is a table that an instance keeps whole, for all of its tasks. One goroutine writes it; tasks look into it
// at the same time.
type Global interface {
	// Change is what a record of the topic changes; false if nothing, as the policy says.
	Change(c *Context, rec *kgo.Record) (state.Change, bool)
	// Write applies changes, in their order, together with the extent that they lead to.
	Write(changes []state.Change, e state.Extent) error
	// Show lets others ask for the rows, which have that extent: see state.DB.GlobalView.
	Show(e state.Extent)
	// Clear removes all rows. No task may look into the table.
	Clear() error
	// Rows is the number of rows.
	Rows() int64
	// Each calls f with every row until it returns false.
	Each(f func(key, value any) bool) error
	// Close gives the rows up. No task may look into the table any more.
	Close()
}
