package tier

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
)

// Environment variables that select the cases of generated tests.
const (
	// CasesEnv is the number of cases that each generated test runs.
	CasesEnv = "WEIR_CASES"
	// SeedEnv is a number that varies the results of [Seed].
	SeedEnv = "WEIR_SEED"
)

// Cases returns the number of cases for a generated test: that of WEIR_CASES, or else usual.
func Cases(usual int) int { return numberOf(CasesEnv, usual) }

// CasesAreSet reports whether WEIR_CASES replaces the usual numbers of cases.
func CasesAreSet() bool { return os.Getenv(CasesEnv) != "" }

var (
	thoroughSeed = rand.IntN(1e9)

	seedMu    sync.Mutex
	seedCalls = map[string]int{} // by the name of the test
)

// Seed returns the next seed of a test. The sequence depends only on the test's name and on WEIR_SEED, so every run has the same cases.
// A thorough run without WEIR_SEED draws that number at random.
func Seed(t testing.TB) uint64 {
	t.Helper()
	variation := 0
	if Thorough() {
		variation = thoroughSeed
	}
	variation = numberOf(SeedEnv, variation)

	seedMu.Lock()
	defer seedMu.Unlock()
	seedCalls[t.Name()]++
	if seedCalls[t.Name()] == 1 {
		t.Logf("%s=%d repeats this test's cases", SeedEnv, variation)
	}
	name := fnv.New64a()
	fmt.Fprint(name, t.Name(), " ", seedCalls[t.Name()])
	return rand.NewPCG(name.Sum64(), uint64(variation)).Uint64()
}

// Random returns a generator with the next [Seed] of a test.
func Random(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

// numberOf ends the test binary on an invalid value, because a long run would otherwise become a short one silently.
func numberOf(variable string, unset int) int {
	text := os.Getenv(variable)
	if text == "" {
		return unset
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		fmt.Fprintf(os.Stderr, "invalid %s=%s: must be a whole number, such as 5000\n", variable, text)
		os.Exit(2)
	}
	return n
}
