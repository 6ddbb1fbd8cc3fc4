package storehooks

// These functions clean up a *state.Partition whose store is not open. They work in batches, and call proceed between those. It may
// restore further records, and returns false to stop. The next call then does the rest.
var (
	// DropStaleDeadlines deletes the time index entries that precede the first deadline of any row.
	DropStaleDeadlines func(partition any, proceed func() bool) error

	// DropClosedWindows deletes the closed rows of a store of windows or sessions. isClosed gets the end of a session, or else the time
	// in the row key. If it holds for a time, it must hold for all earlier ones.
	DropClosedWindows func(partition any, isClosed func(ms int64) bool, proceed func() bool) error
)

// DropClosedJoinRows drops the files of a *state.Partition whose rows have all closed at a watermark, given the join's state.Wait. Its
// store must not be open.
var DropClosedJoinRows func(partition, wait any, watermark int64) error
