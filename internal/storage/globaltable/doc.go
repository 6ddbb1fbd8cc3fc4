// Package globaltable maintains global tables. Each instance consumes all partitions of a table's topic into one local
// store, which all of its tasks share for lookups.
//
// One goroutine per instance reads the topics with read_committed, and writes rows and offsets to Pebble in one batch. The workers read
// the rows concurrently, through a cache. They start only when every table has reached the end offsets that its topic had at startup.
//
// A table is loaded again if its topic was recreated, if unread records were deleted, or if tombstones may have been compacted away.
package globaltable
