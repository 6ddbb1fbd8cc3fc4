package topogen

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/model/batch"
)

// The generator keeps only jobs with a defined result, so an exclusion that is too wide would hide a fault without failing any run.
func TestOrderedJobsDependOnTimingOnlyAfterALimit(t *testing.T) {
	aboutOrder := regexp.MustCompile(`races|partitions`)
	tried, undefined, onlyOrdered, reasons := 0, 0, 0, map[string]int{}
	observe := func(c Case, err error) {
		if tried++; !errors.Is(err, batch.ErrUndefined) {
			return
		}
		reason := strings.TrimPrefix(err.Error(), batch.ErrUndefined.Error()+": ")
		if _, limit, ok := strings.Cut(reason, ", after "); ok {
			reason = "after " + limit
		} else {
			require.NotRegexp(t, aboutOrder, reason, "%#v", c)
		}
		undefined++
		reasons[reason]++
	}
	n := max(*cases, 50)
	for i := range uint64(n) {
		c := generate(*firstSeed+i, Pairs(), func(g *generator, seed uint64) {
			g.chooseOrdered(seed)
			if g.records == sourceRecords { // later attempts repeat the pairs that are rarely defined
				g.observe = observe
			}
		})
		c.Ordered = false
		if _, err := c.Expect(); err != nil {
			onlyOrdered++
		}
	}
	require.Greater(t, onlyOrdered, n/4)
	t.Logf("%d of %d cases are defined only with order; %d of %d jobs that were tried are undefined", onlyOrdered, n, undefined, tried)
	for _, reason := range slices.Sorted(maps.Keys(reasons)) {
		t.Logf("%5.2f%% %s", 100*float64(reasons[reason])/float64(tried), reason)
	}
}
