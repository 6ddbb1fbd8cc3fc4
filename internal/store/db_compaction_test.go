package store

import (
	"errors"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/store/compaction"
)

// L0 is not compacted until the sublevel limit is reached, or until reads of any kind make it worthwhile.
func TestReadsTriggerL0Compaction(t *testing.T) {
	none := func([]byte) error { return nil }
	for name, read := range map[string]func(*Partition, *Global, *View) error{
		"a row": func(p *Partition, _ *Global, _ *View) error { _, err := p.get("7", none); return err },
		"a range": func(p *Partition, _ *Global, _ *View) error {
			return p.scan(rowKind, "7", "", func(_, _ []byte) (bool, error) { return false, nil })
		},
		"a global table": func(_ *Partition, g *Global, _ *View) error { _, err := g.Get([]byte("7"), none); return err },
		"a query": func(_ *Partition, _ *Global, v *View) error {
			return v.get("7", func(*viewSnapshot, []byte) error { return nil })
		},
		"a query of a range": func(_ *Partition, _ *Global, v *View) error {
			l, err := v.newIterator(t.Context())
			return errors.Join(err, l.close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			db := tempDB(t)
			p := lease(t, db, "key-value")
			g, at, err := db.OpenGlobal("table")
			require.NoError(t, err)
			g.Show(at)
			sublevels := func() int { return int(pebbleOf(db).Metrics().Levels[0].Sublevels) }
			flushSublevels(t, p, compaction.MaxSublevels-1)
			require.Equal(t, compaction.MaxSublevels-1, sublevels())
			for range 10_000 {
				require.NoError(t, read(p, g, db.GlobalView("table")))
			}
			p.releaseReader()
			require.Eventually(t, func() bool { return sublevels() < compaction.MinSublevels }, time.Minute, compaction.PollInterval)
			flushSublevels(t, p, compaction.MaxSublevels+5)
			require.Eventually(t, func() bool { return sublevels() < compaction.MaxSublevels }, time.Minute, compaction.PollInterval)
		})
	}
}

func TestCompactionConcurrencyFollowsCoresAndMemory(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for _, c := range []struct{ cores, mib, want int }{{1, 1024, 1}, {16, 32, 1}, {16, 128, 2}, {6, 1024, 3}} {
		runtime.GOMAXPROCS(c.cores)
		db, err := Open(Options{Dir: "state", FS: vfs.NewMem(), MemoryLimit: int64(c.mib) << 20})
		require.NoError(t, err)
		require.Equal(t, 1, pebbleOf(db).GetAllowedWithoutPermission(), "without a backlog")
		flushSublevels(t, lease(t, db, "key-value"), compaction.MaxSublevels-1)
		require.Eventually(t, func() bool { return pebbleOf(db).GetAllowedWithoutPermission() == c.want },
			time.Minute, compaction.PollInterval, "%+v", c)
		require.NoError(t, db.Close())
	}
}

// flushSublevels repeatedly writes and flushes the same rows, adding one L0 sublevel each time.
func flushSublevels(t *testing.T, p *Partition, times int) {
	for i := range times {
		b := p.newBatch()
		for k := range 10 {
			require.NoError(t, b.set(rowKind, strconv.Itoa(k), []byte(strconv.Itoa(i))))
		}
		require.NoError(t, b.commit(nil))
		require.NoError(t, p.db.Checkpoint())
	}
}
