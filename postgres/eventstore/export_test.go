package eventstore

import "testing"

// SetListSize limits the events that one query lists, until the test ends.
func SetListSize(t *testing.T, n int) {
	previous := listSize
	listSize = n
	t.Cleanup(func() { listSize = previous })
}
