package tablehooks

import "context"

// A Loss says how the table of a view has come to differ from what its sink has written.
type Loss uint8

// The losses. Only LostRows is certain.
const (
	NoLoss          Loss = iota
	MayHaveLostRows      // the table is empty, although the sink has written to it
	LostRows             // something else has emptied a table that must have the rows of its view
)

// A LossFinder is the table of a view. Its method takes the topic of the sink's log, and follows a successful Check.
type LossFinder interface {
	// FindLoss does not wait for a locked table. LostRows outlasts later writes, until a Replacer replaces the rows.
	FindLoss(ctx context.Context, log string) (Loss, error)
}
