package client

import "time"

// TombstonesAtRisk reports whether a reader that was last current age ago may miss tombstones of a compacted topic. Half of the
// topic's delete.retention.ms is reserved for the time that the reader needs to catch up.
func TombstonesAtRisk(age, deleteRetention time.Duration) bool { return age > deleteRetention/2 }
