package querygen

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirstream/weir/streamsql/internal/expr"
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
