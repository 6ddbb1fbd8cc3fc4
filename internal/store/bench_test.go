package store

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/serde"
)

// keysOf returns n unsorted eight-byte keys.
func keysOf(n int) [][]byte {
	testKeys := make([][]byte, n)
	for i := range testKeys {
		testKeys[i] = binary.BigEndian.AppendUint64(nil, uint64(i)*0x9e3779b97f4a7c15)
	}
	return testKeys
}

func benchDB(b *testing.B) *DB {
	db, err := Open(Options{Dir: "state", FS: vfs.NewMem(), Logger: slog.New(slog.DiscardHandler)})
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, db.Close()) })
	return db
}

func benchWindow(b *testing.B) *Window[int64] {
	p, err := benchDB(b).Lease(Descriptor{Name: "bench", Kind: "window"}, 0)
	require.NoError(b, err)
	s, err := OpenWindow(p, discardLog{}, serde.Int64, windowdef.Tumbling(time.Minute), start)
	require.NoError(b, err)
	return s
}

// BenchmarkWindowHotKey measures the update of a cached row.
func BenchmarkWindowHotKey(b *testing.B) {
	for _, n := range []int{1, 10_000} {
		b.Run(fmt.Sprintf("keys=%d", n), func(b *testing.B) {
			s, testKeys := benchWindow(b), keysOf(n)
			b.ReportAllocs()
			i := 0
			for b.Loop() {
				r, _, err := s.Upsert(60_000, testKeys[i])
				if err != nil {
					b.Fatal(err)
				}
				r.Value++
				s.Touch(r)
				if i++; i == n {
					i = 0
				}
			}
		})
	}
}

// BenchmarkWindowNewKey measures the creation of a row in a new window.
func BenchmarkWindowNewKey(b *testing.B) {
	s, testKeys := benchWindow(b), keysOf(10_000)
	b.ReportAllocs()
	window, i := int64(0), 0
	for b.Loop() {
		r, _, err := s.Upsert(window, testKeys[i])
		if err != nil {
			b.Fatal(err)
		}
		r.Value++
		if i++; i == len(testKeys) {
			i, window = 0, window+60_000
			if err := s.Discard(window, nil); err != nil {
				b.Fatal(err)
			}
		}
	}
}

// BenchmarkFlush10k measures a flush of 10,000 dirty rows.
func BenchmarkFlush10k(b *testing.B) { benchCommit(b, false) }

// BenchmarkFlushAndWrite10k also writes the rows to Pebble.
func BenchmarkFlushAndWrite10k(b *testing.B) { benchCommit(b, true) }

func benchCommit(b *testing.B, write bool) {
	s, testKeys := benchWindow(b), keysOf(10_000)
	b.ReportAllocs()
	for n := int64(1); b.Loop(); n++ {
		for _, k := range testKeys {
			r, _, err := s.Upsert(60_000, k)
			if err != nil {
				b.Fatal(err)
			}
			r.Value, r.Time = n, n
			s.Touch(r)
		}
		err := s.Flush(n, nil)
		s.Committed(n, Position{Offset: n * 10_000})
		if write && err == nil {
			_, err = s.WriteBehind(n, math.MaxInt)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/10_000, "ns/row")
}

// BenchmarkRandomKeys measures random updates over 500,000 keys, including commits and Pebble writes.
func BenchmarkRandomKeys(b *testing.B) {
	const testKeys, commit = 500_000, 20_000
	p, err := benchDB(b).Lease(Descriptor{Name: "bench", Kind: "key-value"}, 0)
	require.NoError(b, err)
	s, err := OpenKeyValue(p, discardLog{}, serde.Int64)
	require.NoError(b, err)
	all, r := keysOf(testKeys), rand.New(rand.NewPCG(1, 2))
	b.ReportAllocs()
	for n := int64(1); b.Loop(); n++ {
		for range commit {
			row, _, err := s.Upsert(all[r.IntN(testKeys)])
			if err != nil {
				b.Fatal(err)
			}
			row.Value++
			s.Touch(row)
		}
		err := s.Flush(n, nil)
		s.Committed(n, Position{Offset: n * commit})
		if err == nil {
			_, err = s.WriteBehind(n-50, commit)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/commit, "ns/record")
}

// BenchmarkColdKey measures Pebble lookups that hit and that miss.
func BenchmarkColdKey(b *testing.B) {
	const rows = 200_000
	for _, kind := range []string{"hit", "miss"} {
		b.Run(kind, func(b *testing.B) {
			s, testKeys := benchWindow(b), keysOf(2*rows)
			for i, k := range testKeys[:rows] {
				r, _, err := s.Upsert(60_000, k)
				require.NoError(b, err)
				s.Touch(r)
				if i == rows-1 || i%20_000 == 0 {
					commitAndWriteInts(b, s, int64(i+1))
				}
			}
			require.NoError(b, s.wb.part.db.Checkpoint())
			evict(b, s)
			if kind == "miss" {
				testKeys = testKeys[rows:]
			}
			b.ReportAllocs()
			i := 0
			for b.Loop() {
				if _, err := s.wb.part.get(keys.EncodeTime(60_000)+string(testKeys[i]), func([]byte) error { return nil }); err != nil {
					b.Fatal(err)
				}
				if i++; i == rows {
					i = 0
				}
			}
		})
	}
}

func commitAndWriteInts(b *testing.B, s *Window[int64], n int64) {
	require.NoError(b, s.Flush(n, nil))
	s.Committed(n, Position{Offset: n})
	_, err := s.WriteBehind(n, math.MaxInt)
	require.NoError(b, err)
}

// BenchmarkClose measures closing a large window in steps.
func BenchmarkClose(b *testing.B) {
	const rows = 100_000
	s, testKeys := benchWindow(b), keysOf(rows)
	b.ReportAllocs()
	for w := int64(0); b.Loop(); w += 60_000 {
		b.StopTimer()
		for _, k := range testKeys {
			if _, _, err := s.Upsert(w, k); err != nil {
				b.Fatal(err)
			}
		}
		b.StartTimer()
		for more := true; more; {
			var err error
			more, err = s.Close(w+60_000, 1000, func(*Row[int64]) error { return nil })
			if err != nil {
				b.Fatal(err)
			}
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/rows, "ns/row")
}

// BenchmarkSessionGrows measures extending one of 10,000 sessions.
func BenchmarkSessionGrows(b *testing.B) {
	p, err := benchDB(b).Lease(Descriptor{Name: "bench", Kind: "session"}, 0)
	require.NoError(b, err)
	s, err := OpenSession(p, discardLog{}, serde.Int64, windowdef.Gap(time.Minute), start)
	require.NoError(b, err)
	testKeys := keysOf(10_000)
	b.ReportAllocs()
	i := 0
	for ms := int64(0); b.Loop(); ms++ {
		g, err := s.Of(testKeys[i])
		if err != nil {
			b.Fatal(err)
		}
		if len(g.Rows) == 0 {
			s.Insert(g, ms, ms)
		}
		r := g.Rows[0]
		r.Value, r.Last = r.Value+1, ms
		s.Touch(r)
		if i++; i == len(testKeys) {
			i = 0
		}
	}
}

// BenchmarkRestore compares batch and bulk restores of unsorted 100-byte changes, excluding later compactions.
func BenchmarkRestore(b *testing.B) {
	const rows = 500_000
	testKeys, value := keysOf(rows), make([]byte, 92)
	binary.BigEndian.PutUint64(value[2:], 1)
	restore := map[string]func(p *Partition) error{
		"batches": func(p *Partition) error {
			var changes []Change
			for i, k := range testKeys {
				if changes = append(changes, Change{Key: string(k), Value: value}); len(changes) == 2000 || i == rows-1 {
					if err := p.Restore(changes, Position{Offset: int64(i + 1)}, false); err != nil {
						return err
					}
					changes = changes[:0]
				}
			}
			return nil
		},
		"bulk": func(p *Partition) error {
			bulk := p.Bulk(false, 32<<20)
			for i, k := range testKeys {
				if bulk.Add(k, value); bulk.Full() || i == rows-1 {
					if err := bulk.Ingest(Position{Offset: int64(i + 1)}); err != nil {
						return err
					}
				}
			}
			return nil
		},
	}
	for name, f := range restore {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for n := int32(0); b.Loop(); n++ {
				db := benchDB(b)
				p, err := db.Lease(Descriptor{Name: "bench"}, n)
				require.NoError(b, err)
				require.NoError(b, f(p))
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/rows, "ns/row")
		})
	}
}

// BenchmarkKeyValueManyKeys measures random updates over a million keys, including flushes.
func BenchmarkKeyValueManyKeys(b *testing.B) {
	p, err := benchDB(b).Lease(Descriptor{Name: "bench", Kind: "key-value"}, 0)
	require.NoError(b, err)
	s, err := OpenKeyValue(p, discardLog{}, serde.Int64)
	require.NoError(b, err)
	testKeys, commit := keysOf(1_000_000), int64(0)
	update := func(i int) {
		r, _, err := s.Upsert(testKeys[i])
		if err != nil {
			b.Fatal(err)
		}
		r.Value++
		s.Touch(r)
		if s.Dirty() == 30_000 {
			commit++
			if err := s.Flush(commit, nil); err != nil {
				b.Fatal(err)
			}
			s.Committed(commit, Position{Offset: commit})
		}
	}
	for i := range testKeys {
		update(i)
	}
	b.ReportAllocs()
	r := rand.New(rand.NewPCG(1, 2))
	for b.Loop() {
		update(r.IntN(len(testKeys)))
	}
}
