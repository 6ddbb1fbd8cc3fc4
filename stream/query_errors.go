package stream

import "github.com/weirstream/weir/internal/query"

// Errors of interactive queries. They are wrapped in errors with more detail: test for them with errors.Is.
var (
	// ErrStoreUnavailable is the one retryable failure. The app is starting, the task is moving or restoring, its instance is
	// unreachable or overloaded, or the records given to Store.After are not processed yet.
	ErrStoreUnavailable = query.ErrNotReady
	// ErrStoreRemote means that the query needs a partition on another instance, and that instance has no Config.Queries.
	ErrStoreRemote = query.ErrNoEndpoint
	// ErrInvalidQuery means that the store cannot answer this query, now or later.
	ErrInvalidQuery = query.ErrRejected
	// ErrAppStopped means that Run has returned.
	ErrAppStopped = query.ErrStopped
)
