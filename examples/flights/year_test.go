//go:build !race

package flights_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/examples/flights"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

// These tests are ten times slower under the race detector, which covers the same job with one month of data.

// TestWholeYear compares a full year of output with the expected results.
func TestWholeYear(t *testing.T) {
	tier.Integration(t, "processes a year of flights")
	wholeYear(t, func(t *testing.T) []string { return kafkatest.Fake(t).ListenAddrs() }, func(flights.Answer) bool { return true })
}

// TestWholeYearOnKafka checks the published results on a real broker.
func TestWholeYearOnKafka(t *testing.T) {
	wholeYear(t, func(t *testing.T) []string { return kafkatest.Shared(t).Addrs() }, published)
}

// published reports whether a is one of the results documented with the original data set.
func published(a flights.Answer) bool {
	return a.Key == "origin" && a.BoundMin == 0 && a.Partitions == 1
}

// A yearCase is an expected result and the number of workers to run with.
type yearCase struct {
	flights.Answer
	workers int
}

// wholeYear runs each wanted case with two workers, and published cases with one worker as well.
func wholeYear(t *testing.T, broker func(*testing.T) []string, wanted func(flights.Answer) bool) {
	answers, err := flights.Answers()
	require.NoError(t, err)
	var years []yearCase
	for _, a := range answers {
		if dataOf(a) != "full" || !wanted(a) {
			continue
		}
		if years = append(years, yearCase{a, 2}); published(a) {
			years = append(years, yearCase{a, 1})
		}
	}
	require.GreaterOrEqual(t, len(years), 6, "three answers are published")
	if !tier.Thorough() {
		years = years[:1] // TestMonthMatchesOracle runs every configuration
	}
	for _, a := range years {
		t.Run(fmt.Sprintf("%s-%s-%d-%d-%d", a.Windows, a.Key, a.GraceMin, a.Partitions, a.workers), func(t *testing.T) {
			tr := trialOf(a.Answer)
			tr.cfg = stream.Config{Workers: a.workers}
			tr.setUp(t, broker(t))
			tr.load(t)
			tr.finish(t)
			require.Equal(t, a.Tally, tr.result(t, a.Answer))
		})
	}
}
