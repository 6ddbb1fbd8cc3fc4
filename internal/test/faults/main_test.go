package faults

import (
	"flag"
	"os"
	"strconv"
	"testing"

	"github.com/weirstream/weir/internal/test/tier"
)

// TestMain raises parallelism above the core count, because the tests mostly wait for brokers. Under the race detector
// they need more CPU, so fewer run at once.
func TestMain(m *testing.M) {
	flag.Parse()
	if err := flag.Set("test.parallel", strconv.Itoa(tier.Size(12, 6))); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}
