package query

import "errors"

// Query errors. They are returned wrapped with details; test for them with errors.Is.
var (
	// ErrNotLocal means that this instance does not host the partition. The caller should query another instance.
	ErrNotLocal = errors.New("the store partition is hosted by another instance")
	// ErrNotReady means that the partition cannot serve the query yet. The wrapping error says why. The caller should retry shortly.
	ErrNotReady = errors.New("the store is not ready")
	// ErrViewPending is a reason for ErrNotReady: the task opens a store for queries only between two commits.
	ErrViewPending = errors.New("it is still being restored, or its task has not committed since the first query")
	// ErrUnknownStore means that the topology has no store with the requested name.
	ErrUnknownStore = errors.New("no such store")
	// ErrRejected means that the store does not support the query, so retrying cannot help. The wrapping error names an
	// alternative.
	ErrRejected = errors.New("the store does not support this query")
	// ErrNoEndpoint means that the instance that holds the partition does not serve queries.
	ErrNoEndpoint = errors.New("does not serve queries: set Config.Queries (-queries, WEIR_QUERIES) on all instances")
	// ErrStopped means that the app no longer runs.
	ErrStopped = errors.New("the app has stopped")
)
