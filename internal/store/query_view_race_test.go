package store

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
)

// Concurrent queries see only whole commits, in order, while the task commits, writes, evicts, aborts and reopens. Each
// commit sets all keys to the same value.
func TestViewReadsAreAtomicAndMonotonic(t *testing.T) {
	db := tempDB(t)
	const keys, commits = 40, 400
	var committed atomic.Int64 // the last commit, stored before it becomes visible
	var results atomic.Int64
	var wg sync.WaitGroup
	over := make(chan struct{})
	for range 3 {
		random := tier.Random(t)
		wg.Go(func() {
			for seen := int64(0); ; {
				select {
				case <-over:
					return
				default:
				}
				v := db.View("stores", 0)
				if v == nil {
					continue
				}
				n, err := oneValue(t, v, random)
				if err != nil {
					continue // the view is opening or was released
				}
				if n < seen || n > committed.Load() {
					t.Errorf("commit %d was seen after %d; the last is %d", n, seen, committed.Load())
					return
				}
				seen = n
				results.Add(1)
			}
		})
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for n := int64(0); n < commits || results.Load() <= 100; { // readers need longer on a busy machine
		p, err := db.Lease(Descriptor{Name: "stores", Kind: "key-value"}, 0)
		require.NoError(t, err)
		s, err := OpenKeyValue(p, discardLog{}, serde.Int64)
		require.NoError(t, err)
		for range 1 + rng.IntN(60) {
			n++
			for k := range keys {
				r, _, err := s.Upsert(fmt.Appendf(nil, "k%02d", k))
				require.NoError(t, err)
				r.Value = n
				s.Touch(r)
			}
			require.NoError(t, s.Flush(n, nil))
			committed.Store(n)
			s.Committed(n, Position{Offset: n})
			_, err := s.WriteBehind(n-rng.Int64N(3), rng.IntN(2*keys))
			require.NoError(t, err)
			if rng.IntN(4) == 0 {
				evict(t, s)
			}
		}
		_, err = s.WriteBehind(n, math.MaxInt) // stands in for a restore
		require.NoError(t, err)
		r, _, err := s.Upsert([]byte("k00")) // never committed
		require.NoError(t, err)
		r.Value = math.MaxInt64
		s.Touch(r)
		require.NoError(t, s.Flush(n+1, nil))
		p.Release()
	}
	close(over)
	wg.Wait()
}

// oneValue queries one key or all keys, checks that the values are equal, and returns that value.
func oneValue(t *testing.T, v *View, random *rand.Rand) (int64, error) {
	var p Page
	var err error
	if random.IntN(2) == 0 {
		p, err = v.Get("k00")
	} else {
		p, err = v.Select(t.Context(), Selection{})
	}
	if err != nil {
		return 0, err
	}
	first := int64(0)
	for i, r := range p.Rows {
		n, err := serde.Int64.Decode(r.Value)
		if err != nil {
			return 0, err
		}
		if i == 0 {
			first = n
		} else if n != first {
			t.Errorf("key %s is from commit %d, but %s is from commit %d", p.Rows[0].Key, first, r.Key, n)
		}
	}
	return first, nil
}

// BenchmarkView compares View.Get with Pebble's Get when most rows are in Pebble.
func BenchmarkView(b *testing.B) {
	db := tempDB(b)
	p := lease(b, db, "key-value")
	s, err := OpenKeyValue(p, discardLog{}, serde.Int64)
	require.NoError(b, err)
	const keys = 100_000
	for k := range keys {
		r, _, err := s.Upsert(fmt.Appendf(nil, "key-%06d", k))
		require.NoError(b, err)
		r.Value = int64(k)
		s.Touch(r)
	}
	require.NoError(b, s.Flush(1, nil))
	s.Committed(1, Position{Offset: 1})
	_, err = s.WriteBehind(1, keys*9/10)
	require.NoError(b, err)
	_, err = p.view.Get("key-000000")
	require.ErrorIs(b, err, ErrUnseen)
	for s.Show() {
	}
	b.Run("view", func(b *testing.B) {
		measure(b, keys, func(key string) error {
			_, err := p.view.Get(key)
			return err
		})
	})
	b.Run("pebble", func(b *testing.B) {
		measure(b, keys, func(key string) error {
			_, closer, err := pebbleOf(db).Get(p.key(rowKind, key))
			if err != nil {
				return nil // not written yet
			}
			return closer.Close()
		})
	})
}

// measure reads random keys and reports the p99 latency.
func measure(b *testing.B, keys int, read func(key string) error) {
	names := make([]string, 4096)
	for i := range names {
		names[i] = fmt.Sprintf("key-%06d", rand.IntN(keys))
	}
	took := make([]time.Duration, 0, b.N)
	for i := range b.N {
		began := time.Now()
		if err := read(names[i%len(names)]); err != nil {
			b.Fatal(err)
		}
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)*99/100]), "p99-ns")
}
