//go:build !race

package weather_test

import (
	"testing"

	"github.com/weirstream/weir/internal/test/tier"
)

// TestWholeYear runs the job over the whole year; the race detector would make it
// ten times as long.
func TestWholeYear(t *testing.T) {
	tier.Integration(t, "processes a year of flights")
	run(t, "full", "flights-2013.csv.gz", 4, 2)
}
