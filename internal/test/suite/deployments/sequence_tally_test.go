package deployments

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/data/remedy"
)

// A tally counts the events of all sequences.
type tally struct {
	outcomes map[string]int // of attempts
	remedies map[string]int
}

// A category is a row of a table in the manual. It has the events that match its pattern, and no earlier one.
type category struct{ label, pattern string }

var attemptCategories = []category{
	{"Accepted", "^accepted"},
	{"Refused: the release drops state without declaring that", "is not in the topology|was removed or renamed"},
	{"Refused: a table or its aggregate would lack rows", "would lack the rows|starts empty|has missed the changes|is now derived|must match"},
	{"Refused: a backfill needs external calls or a global table", "makes external calls|reads a global table"},
	{"Refused: a backfill's input has expired, or was compacted", "has deleted old records|is compacted"},
	{"Refused: a backfill would discard a store's history", "begins after records"},
	{"Refused: a rollback needs state that was dropped", "the deployment has dropped"},
	{"Refused: the release reuses the name of dropped state", "is back"},
	{"Refused for another reason", ""},
}

var remedyCategories = []category{
	{"It said to deploy a new release instead of rolling back", regexp.QuoteMeta(remedy.DeployAsNew.String())},
	{"It needed no further step", "^alone"},
	{"It needed the further steps that were printed below it", ""},
}

func (c tally) report(t *testing.T) {
	logShares(t, "attempts", c.outcomes)
	logShares(t, "remedies", c.remedies)
	t.Log("\n" + tableOf("Outcome of an attempt to deploy", c.outcomes, attemptCategories))
	t.Log("\n" + tableOf("Outcome of a remedy", c.remedies, remedyCategories))
}

func sumOf(counts map[string]int) (total int) {
	for _, n := range counts {
		total += n
	}
	return total
}

func logShares(t *testing.T, of string, counts map[string]int) {
	total := sumOf(counts)
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%5d, %4.1f%% of %d %s: %s", counts[name], 100*float64(counts[name])/float64(total), total, of, name)
	}
}

func tableOf(heading string, counts map[string]int, categories []category) string {
	var table strings.Builder
	fmt.Fprintf(&table, "| %s | Count | Share |\n|---|--:|--:|\n", heading)
	rest := maps.Clone(counts)
	for _, c := range categories {
		before, pattern := sumOf(rest), regexp.MustCompile(c.pattern)
		maps.DeleteFunc(rest, func(name string, _ int) bool { return pattern.MatchString(name) })
		n := before - sumOf(rest)
		fmt.Fprintf(&table, "| %s | %d | %.1f%% |\n", c.label, n, 100*float64(n)/float64(max(sumOf(counts), 1)))
	}
	return table.String()
}
