// These tests of package task build their plans with package stream. If they shared a directory with the package's internal tests,
// go test would compile the whole engine again for them.
package task_test
