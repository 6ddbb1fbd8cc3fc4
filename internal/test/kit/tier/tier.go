// Package tier assigns tests to the quick tier (make test) or the integration tier (make test-integration).
//
// A test is in the quick tier unless it calls [Integration], directly or through a helper such as kafkatest.Start.
// A plain go test has no tiers and runs every test. The directive
//
//	//weir:integration
//
// before the package clause of a test file moves the whole package, so that the quick tier does not even build it.
//
// The integration tier also runs tests under the race detector. The directive
//
//	//weir:race
//
// selects a test when it is in the test's doc comment, and every test of the package when it precedes the package clause of
// a test file.
package tier

import (
	"os"
	"runtime/debug"
	"testing"
)

// Environment variables that the test runner sets.
const (
	// Env is "quick" or "integration". make chaos sets it to "thorough".
	Env = "WEIR_TESTS"
	// BinariesEnv names a directory for programs that the tests of several packages build.
	BinariesEnv = "WEIR_TEST_BINARIES"
)

// Integration skips a test or subtest in the quick tier and thereby moves it to the integration tier. The reason says what the
// test needs besides Go, or why it is slow.
func Integration(t testing.TB, reason string) {
	t.Helper()
	if isQuick() {
		t.Skip("runs in make test-integration: " + reason)
	}
}

// Size returns quick in the quick tier and full otherwise. A test that calls it runs in both tiers.
func Size(quick, full int) int {
	if isQuick() {
		return quick
	}
	return full
}

func isQuick() bool { return os.Getenv(Env) == "quick" }

// CollectRarely makes a test binary trade memory for time. Generated cases have tiny heaps, and would spend a fifth of their time in the
// garbage collector.
func CollectRarely() { debug.SetGCPercent(400) }
