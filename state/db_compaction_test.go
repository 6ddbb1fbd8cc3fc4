package state

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestFlushedRowsAreMergedForReads flushes a few rows again and again. They are left as they are while nobody reads, in whichever
// way, but for a limit.
func TestFlushedRowsAreMergedForReads(t *testing.T) {
	none := func([]byte) error { return nil }
	for name, read := range map[string]func(*Partition, *Global, *View) error{
		"a row": func(p *Partition, _ *Global, _ *View) error { _, err := p.get("7", none); return err },
		"a range": func(p *Partition, _ *Global, _ *View) error {
			return p.scan(rowKind, "7", "", func(_, _ []byte) (bool, error) { return false, nil })
		},
		"a global table": func(_ *Partition, g *Global, _ *View) error { _, err := g.Get([]byte("7"), none); return err },
		"a query": func(_ *Partition, _ *Global, v *View) error {
			return v.get("7", func(*moment, []byte) error { return nil })
		},
		"a query of a range": func(_ *Partition, _ *Global, v *View) error {
			l, err := v.look(t.Context())
			return errors.Join(err, l.close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			db := tempDB(t)
			p := lease(t, db, "key-value")
			g, at, err := db.OpenGlobal("table")
			require.NoError(t, err)
			g.Show(at)
			runs := func() int { return int(pebbleOf(db).Metrics().Levels[0].Sublevels) }
			flushRuns(t, p, mostRuns-1)
			require.Equal(t, mostRuns-1, runs())
			for range 10_000 {
				require.NoError(t, read(p, g, db.GlobalView("table")))
			}
			p.letGo()
			require.Eventually(t, func() bool { return runs() < fewRuns }, time.Minute, grantEvery)
			flushRuns(t, p, mostRuns+5)
			require.Eventually(t, func() bool { return runs() < mostRuns }, time.Minute, grantEvery)
		})
	}
}

// flushRuns writes the same rows, each time to another table.
func flushRuns(t *testing.T, p *Partition, times int) {
	for i := range times {
		b := p.newBatch()
		for k := range 10 {
			require.NoError(t, b.set(rowKind, strconv.Itoa(k), []byte(strconv.Itoa(i))))
		}
		require.NoError(t, b.commit(nil))
		require.NoError(t, p.db.Checkpoint())
	}
}
