package querygen

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql/internal/bind"
	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

func TestThousandQueriesCoverAllConstructsAndFunctions(t *testing.T) {
	call := regexp.MustCompile(`(\w+)\(| (ESCAPE) `)
	taken, called := map[string]bool{}, map[string]bool{}
	for seed := range uint64(1000) {
		c := Generate(1 + seed)
		for name, chosen := range c.Choices {
			taken[name] = taken[name] || chosen
		}
		for _, m := range call.FindAllStringSubmatch(c.Job.SQL, -1) {
			called[m[1]+m[2]] = true
		}
	}
	for name, chosen := range taken {
		assert.True(t, chosen, "never generated: %s", name)
	}
	called["like_escape"], called["regexp_match[]"] = called["ESCAPE"], called["regexp_match"]
	for _, name := range append(expr.Functions(), "count", "sum", "avg", "min", "max", "row_number", "rank", "tumble", "hop", "session") {
		assert.True(t, called[name], "function %s is never generated; add it to forms", name)
	}
}

func TestSeedDeterminesCase(t *testing.T) {
	for seed := range uint64(20) {
		assert.Equal(t, Generate(seed), Generate(seed))
	}
}

// A reduction applies only if no expression reads the whole value, which another form of the queries could change unnoticed.
func TestFirstQueriesReduceDocuments(t *testing.T) {
	reduces := func(in plan.Input) bool { return len(in.Reductions) > 0 }
	count := 0
	for seed := range uint64(150) {
		if sql := Generate(1 + seed).Job.SQL; strings.Contains(sql, "'padding'") {
			p, err := bind.File("job.sql", sql, bind.Environment{})
			require.NoError(t, err)
			if slices.ContainsFunc(p.Nodes, func(n plan.Node) bool { return slices.ContainsFunc(n.Info().Inputs, reduces) }) {
				count++
			}
		}
	}
	t.Logf("%d queries reduce a document", count)
	assert.GreaterOrEqual(t, count, 3)
}
