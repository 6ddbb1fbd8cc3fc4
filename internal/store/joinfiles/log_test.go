package joinfiles

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/store/keys"
)

// A fixture is a log that counts its reads. Row i has the timestamp i.
type fixture struct {
	testing.TB
	*Dir
	log   *Log
	reads int
	value []byte
}

func newFixture(t testing.TB, files vfs.FS, path string) *fixture {
	f := &fixture{TB: t, value: []byte("value")}
	var err error
	f.Dir, err = OpenDir(errorfs.Wrap(files, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt {
			f.reads++
		}
		return nil
	})), path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, f.Close()) })
	f.reopen(nil)
	return f
}

func (f *fixture) reopen(manifest []byte) {
	var err error
	f.log, err = f.Open("log", manifest, func(write func() error) error { return write() })
	require.NoError(f, err)
}

func rowKey(prefix, ms int) []byte {
	return append(keys.AppendTime(binary.AppendVarint(make([]byte, 0, 24), int64(prefix)), int64(ms)), 0, 0, 0, 0)
}

func (f *fixture) append(from, to int, prefix func(i int) int) {
	for i := from; i < to; i++ {
		if err := f.log.Append(string(rowKey(prefix(i), i)), f.value); err != nil {
			f.Fatal(err)
		}
	}
	require.NoError(f, f.log.Flush())
	f.log.Saved()
	require.NoError(f, f.Checkpoint(func() error { return nil }))
}

func (f *fixture) requireRows(want, prefix, lo, hi int) {
	got := 0
	for c := f.log.Seek(rowKey(prefix, lo), int64(hi)); ; got++ {
		key, _, err := c.Next()
		if err != nil {
			f.Fatal(err)
		}
		if key == nil {
			break
		}
	}
	if got != want {
		f.Fatalf("prefix %d has %d rows in [%d, %d], want %d", prefix, got, lo, hi, want)
	}
}

func (f *fixture) readsPer(lookUp func(i int)) float64 {
	const lookups = 5000
	before := f.reads
	for i := range lookups {
		lookUp(i)
	}
	return float64(f.reads-before) / lookups
}

func distinct(i int) int { return i }

func TestReadsPerLookup(t *testing.T) {
	const rows = 100_000
	f := newFixture(t, vfs.NewMem(), "joins")
	f.append(0, rows, distinct)
	require.Zero(t, f.log.Bytes(), "a standby replica has no cache budget")
	hit, miss := func(i int) { f.requireRows(1, i*7919%rows, 0, rows) }, func(i int) { f.requireRows(0, rows+i, 0, rows) }
	f.readsPer(hit)
	require.Less(t, f.readsPer(hit), 2.05)
	require.Less(t, f.readsPer(miss), 0.05)
	require.Less(t, f.log.Bytes(), int64(4*rows))
	for _, budget := range []int64{200_000, 50_000, 0} {
		require.NoError(t, f.log.Shrink(f.log.Bytes()-budget))
		require.LessOrEqual(t, f.log.Bytes(), budget)
		hit(1)
		require.Less(t, f.log.Bytes(), budget+70_000)
	}
}

func TestLookupOfHotKeyReadsOnlyItsRange(t *testing.T) {
	const rows = 100_000
	f := newFixture(t, vfs.NewMem(), "joins")
	f.append(0, rows, func(int) int { return 0 })
	require.Less(t, f.readsPer(func(i int) { f.requireRows(20, 0, i*7919%(rows-20), i*7919%(rows-20)+19) }), 4.0)
}

func TestScatteredRowsOfAKeyAreReadTogether(t *testing.T) {
	const keys, matches = 250, 40
	f, prefix := newFixture(t, vfs.NewMem(), "joins"), func(i int) int { return i % keys }
	f.value = make([]byte, 100)
	f.append(0, keys*matches, prefix)
	reads := f.readsPer(func(i int) {
		if i%keys == 0 {
			f.append(keys*matches+i, keys*matches+i+keys, prefix)
		}
		f.requireRows(matches, i*77%keys, i, i+keys*matches-1)
	})
	require.Less(t, reads, float64(matches/4))
	require.Positive(t, f.log.clusters.lap)
	require.Less(t, f.Bytes(), 4*f.log.rows.bytes())
}

func TestOverwrittenClustersAreNotRead(t *testing.T) {
	const keys, rows = 250, 10_000 // the clusters of such short rows exceed the ring
	f, random := newFixture(t, vfs.NewMem(), "joins"), rand.New(rand.NewPCG(1, 2))
	f.append(0, rows, func(i int) int { return i % keys })
	for range 5000 {
		matches := 10 + random.IntN(31)
		f.requireRows(matches, random.IntN(keys), 0, matches*keys-1)
	}
	require.Greater(t, f.log.clusters.lap, 1)
	require.Empty(t, f.obsolete, "a failed read has replaced the ring")
}

func TestFilesStayFewWhileMergesSpanRestarts(t *testing.T) {
	for _, window := range []int{3000, math.MaxInt32} {
		f, unfinished := newFixture(t, vfs.NewMem(), "joins"), 0
		f.Limits.PageEntries, f.Limits.SegmentBytes, f.Limits.OpenFiles = 4, 2000, 5
		for end := 50; end <= 20_000; end += 50 {
			first := max(end-window, 0)
			f.log.Expire(int64(first))
			f.append(end-50, end, distinct)
			f.reopen(f.log.Manifest())
			unfinished += len(f.log.index.outputs)
			for i := first; i < end; i += 397 {
				f.requireRows(1, i, first, end)
			}
			require.LessOrEqual(t, len(f.log.index.runs), 20)
			require.LessOrEqual(t, len(f.log.rows.list), 50)
			require.LessOrEqual(t, len(f.open), 5)
			require.Less(t, f.Bytes(), int64(150*(end-first)))
		}
		require.Positive(t, unfinished)
	}
}

func BenchmarkAppend(b *testing.B) {
	newFixture(b, vfs.Default, b.TempDir()).append(0, b.N, distinct)
}

func BenchmarkLookup(b *testing.B) {
	const rows = 10_000_000
	f, random := newFixture(b, vfs.Default, b.TempDir()), rand.New(rand.NewPCG(1, 2))
	f.append(0, rows, distinct)
	for _, budget := range []int64{32 << 20, 1 << 20} {
		b.Run(fmt.Sprint(budget>>20, "MiB"), func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				if i%1000 == 0 {
					require.NoError(b, f.log.Shrink(f.log.Bytes()-budget))
				}
				f.requireRows(1, random.IntN(rows), 0, rows)
			}
		})
	}
}

// fillRing appends scattered rows, and looks up all of them.
func (f *fixture) fillRing() {
	const keys, matches = 100, 20
	if f.log.End() == 0 {
		f.value = make([]byte, 100)
		f.append(0, keys*matches, func(i int) int { return i % keys })
	}
	for key := range keys {
		f.requireRows(matches, key, 0, keys*matches)
	}
}

func TestRingsShareOneLimit(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), "joins")
	f.Limits.RingBytes = 400_000
	logs := make([]*Log, 9)
	for i := range logs {
		logs[i], _ = f.Open(fmt.Sprint("log", i), nil, f.log.owner.guard)
	}
	for i := range 2 * len(logs) {
		f.log = logs[i%len(logs)]
		f.fillRing()
		require.NotEmpty(t, f.log.clusters.byHash, "every log gets a share")
		require.NoError(t, f.Checkpoint(func() error { return nil }))
		rings := f.Bytes()
		for _, l := range logs {
			rings -= l.rows.bytes()
		}
		require.LessOrEqual(t, rings, f.Limits.RingBytes)
	}
}

func TestCorruptClusterIsACacheMiss(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), "joins")
	f.fillRing()
	require.NoError(t, f.log.clusters.file.write([]byte("damage"), 10))
	f.fillRing()
}

// Linux reports a lost write to only one sync.
func TestSyncNeverSucceedsAfterAFailure(t *testing.T) {
	fault := &errorfs.Toggle{Injector: errorfs.ErrInjected}
	f := newFixture(t, errorfs.Wrap(vfs.NewMem(), fault), "joins")
	f.append(0, 1, distinct)
	fault.On()
	require.Error(t, f.Sync())
	fault.Off()
	require.Error(t, f.Sync())
}
