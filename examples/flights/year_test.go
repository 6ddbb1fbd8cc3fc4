//go:build !race

package flights_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/examples/flights"
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/internal/test/tier"
	"github.com/weirstream/weir/stream"
)

// The race detector makes a year of flights ten times as long; it sees the same
// job over a month.

// TestWholeYear compares the job over the whole year to the known answers.
func TestWholeYear(t *testing.T) {
	tier.Integration(t, "processes a year of flights")
	wholeYear(t, func(t *testing.T) []string { return kafkatest.Fake(t).ListenAddrs() }, func(flights.Answer) bool { return true })
}

// TestWholeYearOnKafka compares it, on a real broker, to the answers that are on
// the data's own page.
func TestWholeYearOnKafka(t *testing.T) {
	wholeYear(t, func(t *testing.T) []string { return kafkatest.Shared(t).Addrs() }, published)
}

// published tells the answers that the data's own page has.
func published(a flights.Answer) bool {
	return a.Key == "origin" && a.BoundMin == 0 && a.Partitions == 1
}

// A year is an answer, and the number of workers that are to come to it.
type year struct {
	flights.Answer
	workers int
}

// wholeYear plays answers that are wanted with two workers, and those that are published with one too.
func wholeYear(t *testing.T, broker func(*testing.T) []string, wanted func(flights.Answer) bool) {
	answers, err := flights.Answers()
	require.NoError(t, err)
	var years []year
	for _, a := range answers {
		if dataOf(a) != "full" || !wanted(a) {
			continue
		}
		if years = append(years, year{a, 2}); published(a) {
			years = append(years, year{a, 1})
		}
	}
	require.GreaterOrEqual(t, len(years), 6, "three answers are published")
	for _, a := range kafkatest.Some(years) {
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
