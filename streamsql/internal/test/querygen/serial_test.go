package querygen

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/streamsql/internal/bind"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
	"github.com/weirstream/weir/streamtest"
)

var partitionsOption = regexp.MustCompile(`, partitions = \d+`)

func TestSerialQueriesEqualPostgresAtEveryCommit(t *testing.T) {
	compared := 0
	forEachSeed(t, func(db *pgoracle.DB, q Query, seed int, vary streamtest.Option, layout ...streamtest.Option) (int, error) {
		q.Job.SQL = "SET consistency = 'serial';\n" + partitionsOption.ReplaceAllString(strings.TrimPrefix(q.Job.SQL, eventual), "")
		rows, err := compareFinalRows(db, q, seed, vary, layout...)
		if err != nil || waitsForTime(q) {
			return rows, err
		}
		compared++
		return rows, compareCommits(db, q, seed, layout...)
	})
	t.Logf("%d runs were compared at every commit; the others wait for time to pass", compared)
}

func TestEventualQueriesDifferAtSomeCommits(t *testing.T) {
	db := openPostgres(t)
	for seed := range 200 {
		if c := Generate(uint64(seed)); !waitsForTime(c.Query) {
			require.NoError(t, db.Reset())
			require.NoError(t, db.Exec(c.Postgres))
			if err := compareCommits(db, c.Query, seed, streamtest.Partitions(c.Partitions)); err != nil {
				require.ErrorContains(t, err, "rows differ")
				return
			}
		}
	}
	t.Fatal("the comparison of commits cannot tell the two modes apart")
}

// waitsForTime reports whether the rows for a prefix of the input depend on a watermark, which PostgreSQL does not have.
func waitsForTime(q Query) bool {
	return slices.ContainsFunc(must(bind.File("job.sql", q.Job.SQL, bind.Environment{})).Nodes, func(node plan.Node) bool {
		switch n := node.(type) {
		case *plan.Join:
			return n.Method == plan.AsOf || n.Method == plan.Interval && n.Kind != plan.InnerJoin
		case interface{ IsFinal() bool }:
			return n.IsFinal()
		}
		return false
	})
}

// compareCommits runs a job with a commit for each record, and with one for several.
func compareCommits(db *pgoracle.DB, q Query, seed int, layout ...streamtest.Option) error {
	q.Job.Combining = always(flow.Buffered)
	single, err := q.Job.Commits(1, layout...)
	if err != nil {
		return err
	}
	q.Job.Combining = switching(seed)
	batch := 2 + seed%7
	batched, err := q.Job.Commits(batch, append(layout, streamtest.CommitEvery(batch+1))...)
	if err != nil {
		return err
	}
	for records, load := range q.Prefixes {
		if err := db.Exec(load); err != nil {
			return err
		}
		for _, rows := range slices.CompactFunc(slices.Concat(single[records], batched[records]), slices.Equal) {
			if err := db.Compare("result", rows); err != nil {
				return fmt.Errorf("at a commit after %d records: %w", records, err)
			}
		}
	}
	return nil
}
