package topogen

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/model/batch"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// The generator keeps only jobs with a defined result, so an exclusion that is too wide would hide a fault without failing any run.
func TestOrderedJobsDependOnTimingOnlyAfterALimit(t *testing.T) {
	replayed, unmodeled := 0, map[string]int{}
	tried, undefined, onlyOrdered, reasons := 0, 0, 0, map[string]int{}
	observe := func(c Case, err error) {
		if tried++; !errors.Is(err, batch.ErrUndefined) {
			return
		}
		_, limit, ok := strings.Cut(err.Error(), ", after ")
		require.True(t, ok, "%v in %#v", err, c)
		undefined++
		reasons["after "+limit]++
	}
	n := max(tier.Cases(0), 50)
	for i := range uint64(n) {
		c := generate(*firstSeed+i, Pairs(), func(g *generator, seed uint64) {
			g.chooseOrdered(seed)
			if g.records == sourceRecords { // later attempts repeat the pairs that are rarely defined
				g.observe = observe
			}
		})
		if reason := whyUnmodeled(c); reason != "" {
			replayed++
			unmodeled[reason]++
		}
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
	require.Less(t, replayed, n/3, "a replay cannot show a result that is wrong in every run")
	t.Logf("%d of %d cases have a sink that is compared with a replay", replayed, n)
	for _, reason := range slices.Sorted(maps.Keys(unmodeled)) {
		t.Logf("%5.2f%% %s", 100*float64(unmodeled[reason])/float64(n), reason)
	}
}

// whyUnmodeled returns the reason of the first sink that needs a replay, or only its limit if it names one.
func whyUnmodeled(c Case) string {
	want, _ := c.Expect()
	for _, node := range c.Sinks() {
		if reason := want.Sinks[node].Unmodeled; reason != "" {
			return reason[max(0, strings.Index(reason, "after ")):]
		}
	}
	return ""
}
