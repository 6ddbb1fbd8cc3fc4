// Package tier assigns tests to the quick tier, which needs only Go, or to the integration tier.
//
// A plain go test runs the quick tier. With WEIR_TESTS=integration, it runs both.
//
// A test is in the quick tier unless it calls [Integration], directly or through a helper such as kafkatest.Start. The directive
//
//	//weir:integration
//
// before the package clause of a test file moves the whole package, so that make test-all does not even build it. The go command
// ignores directives, so the package's TestMain must call [IntegrationPackage]. The test runner checks that it does.
//
// make test-integration also runs tests under the race detector. The directive
//
//	//weir:race
//
// selects a test when it is in the test's doc comment, and every test of the package when it precedes the package clause of
// a test file.
package tier

import (
	"fmt"
	"os"
	"runtime/debug"
	"testing"
)

// Environment variables that tests read.
const (
	// Env is "quick" (the default), "integration", or "thorough", which is the integration tier with its longest runs.
	Env = "WEIR_TESTS"
	// BinariesEnv names a directory for programs that the tests of several packages build.
	BinariesEnv = "WEIR_TEST_BINARIES"
)

// Integration skips a test or subtest in the quick tier and thereby moves it to the integration tier. The reason says what the
// test needs besides Go, or why it is slow.
func Integration(t testing.TB, reason string) {
	t.Helper()
	if isQuick() {
		t.Skip("runs with " + Env + "=integration: " + reason)
	}
}

// IntegrationPackage ends the test binary in the quick tier. TestMain calls it before m.Run.
//
// It exits instead of skipping each test, because go test does not see which variables TestMain reads. It would cache the result of an
// empty m.Run, and repeat it for the integration tier.
func IntegrationPackage() {
	if isQuick() {
		fmt.Fprintln(os.Stderr, "this package runs with "+Env+"=integration")
		fmt.Fprintln(os.Stderr, "testing: warning: no tests to run") // go test repeats this warning in the package's summary
		os.Exit(0)
	}
}

// Size returns quick in the quick tier and full otherwise. A test that calls it runs in both tiers.
func Size(quick, full int) int {
	if isQuick() {
		return quick
	}
	return full
}

// Thorough reports whether tests should run at the sizes of make chaos.
func Thorough() bool { return os.Getenv(Env) == "thorough" }

// isQuick ends the test binary on an unknown tier, because a misspelled one would skip tests silently.
func isQuick() bool {
	switch name := os.Getenv(Env); name {
	case "", "quick":
		return true
	case "integration", "thorough":
	default:
		fmt.Fprintf(os.Stderr, "invalid %s=%s: must be quick, integration or thorough\n", Env, name)
		os.Exit(2)
	}
	return false
}

// CollectRarely makes a test binary trade memory for time. Generated cases have tiny heaps, and would spend a fifth of their time in the
// garbage collector.
func CollectRarely() { debug.SetGCPercent(400) }
