// These tests of package graph build their plans with package stream. If they shared a directory with the package's internal tests,
// go test would compile the whole engine again for them.
package graph_test
