package store

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/serde"
)

// A part is one record's contribution to a window. Parts are merged in slice order, then in arrival order.
type part struct {
	key  string
	pane int64
	text string
}

// TestSlicesAgainstWindows compares sliced windows with a model of whole windows, under late records and evictions.
func TestSlicesAgainstWindows(t *testing.T) {
	db, err := Open(Options{Dir: "state", FS: vfs.NewMem(), MemoryLimit: 4 << 20, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	p, err := db.Lease(Descriptor{Name: "slices", Kind: "window"}, 0)
	require.NoError(t, err)
	w := windowdef.Hopping(50*time.Millisecond, 10*time.Millisecond).Grace(7 * time.Millisecond)
	s, err := OpenSlices(p, discardLog{}, serde.String, w, func() string { return "" }, func(a, b string) string { return a + b },
		Progress{Closed: math.MinInt64})
	require.NoError(t, err)

	r, whole, watermark := rand.New(rand.NewPCG(5, 6)), map[int64][]part{}, int64(0)
	for n := range 20_000 {
		if ms := watermark + r.Int64N(60) - 30; !s.Closed(w.Last(ms)) {
			starts := []int64{w.First(ms)}
			for last := starts[0]; last < w.Last(ms); starts = append(starts, last) {
				last = w.Next(last)
			}
			missed := r.IntN(len(starts))
			for r.IntN(4) > 0 && missed > 0 || s.Closed(starts[missed]) {
				if missed--; missed < 0 || s.Closed(starts[missed]) {
					missed = slices.IndexFunc(starts, func(w int64) bool { return !s.Closed(w) })
					break
				}
			}
			key, text := fmt.Sprint("k", r.IntN(8)), fmt.Sprint(n, " ")
			row, _, err := s.Add(ms, int64(missed), []byte(key))
			require.NoError(t, err)
			row.Value += text
			s.Touch(row)
			for _, start := range starts[missed:] {
				whole[start] = append(whole[start], part{key, w.Last(ms) + int64(missed), text})
			}
		}
		next := int64(math.MaxInt64)
		for start := range whole {
			next = min(next, w.ClosesAt(start))
		}
		require.Equal(t, next, s.Deadline())
		if n%20 == 10 { // a scan must not hide rows that are added later
			require.NoError(t, s.All(func(string, *Row[string]) bool { return true }))
		}
		if n%20 == 0 {
			if watermark += r.Int64N(15); r.IntN(5) == 0 {
				watermark += 200 // closes all windows; new ones may open in any order
			}
			closeSlices(t, s, w, watermark, whole)
			commit := int64(n + 1)
			require.NoError(t, s.Flush(commit, nil))
			s.Committed(commit, Position{Offset: commit})
			if r.IntN(20) == 0 {
				_, err := s.Evict(r.Int64N(3000))
				require.NoError(t, err)
			}
		}
	}
}

// closeSlices closes the due windows a few rows at a time, compares them with the model and removes them from it.
func closeSlices(t *testing.T, s *Slices[string], w windowdef.Fixed, watermark int64, whole map[int64][]part) {
	got, want := map[int64][]string{}, map[int64][]string{}
	for more := true; more; {
		var err error
		more, err = s.Close(watermark, 3, func(r *Row[string]) error {
			got[r.Start] = append(got[r.Start], s.Key(r)+": "+r.Value)
			return nil
		})
		require.NoError(t, err)
	}
	for start, parts := range whole {
		if w.ClosesAt(start) > watermark {
			continue
		}
		slices.SortStableFunc(parts, func(a, b part) int { return cmp.Or(strings.Compare(a.key, b.key), cmp.Compare(a.pane, b.pane)) })
		key := ""
		for _, p := range parts {
			if p.key != key {
				key = p.key
				want[start] = append(want[start], key+": ")
			}
			want[start][len(want[start])-1] += p.text
		}
		delete(whole, start)
	}
	require.Equal(t, want, got)
}
