package eventstore

import "testing"

// ReportWaitsAtOnce makes a projection return an error instead of waiting for a transaction, until the test ends.
func ReportWaitsAtOnce(t *testing.T) {
	previous := maxSilentWait
	maxSilentWait = 0
	t.Cleanup(func() { maxSilentWait = previous })
}

// SetListSize limits the events that one query lists, until the test ends.
func SetListSize(t *testing.T, n int) {
	previous := listSize
	listSize = n
	t.Cleanup(func() { listSize = previous })
}
