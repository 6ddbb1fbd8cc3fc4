package stored

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/joindef"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
)

// Each test writes 6 MB under one key, with a cache of 2 MiB.
const (
	records     = 6000
	budget      = 2 << 20
	commitEvery = 100
)

var padding = strings.Repeat(".", 1000)

// valueAt returns the value of the record with timestamp ms.
func valueAt(ms int64) string { return strconv.FormatInt(ms, 10) + padding }

func timeOf(value string) int64 {
	ms, _ := strconv.ParseInt(value[:len(value)-len(padding)], 10, 64)
	return ms
}

func (r *runner) requireLinear(decoded, perRecord int) {
	r.Logf("%d values decoded for %d records; cache %d KiB before and %d KiB after evictions", decoded, r.records, r.peak>>10, r.kept>>10)
	require.LessOrEqual(r, decoded, perRecord*r.records)
	require.LessOrEqual(r, r.kept, r.budget)
	require.LessOrEqual(r, r.peak, 2*r.budget)
}

// runJoin buffers n left records, then sends a right record for every second one. It checks and counts the results.
func runJoin(r *runner, kind joindef.Kind, n int64, key func(ms int64) string, values serde.Serde[string]) (pairs, unmatched int64) {
	op, err := operator.NewJoin(r.task, operator.JoinSpec[string, string, string, bool]{
		Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "pairs", Kind: store.JoinKind, Value: "join(v,v)"}, Kind: kind,
		Key: serde.String, Left: values, Right: values, Window: joindef.Between(0, 0).Grace(time.Hour),
		Joiner: operator.Joiner[string, string, bool]{
			Pair: func(left, right string) bool { pairs++; return left == right },
			Left: func(left string) bool { unmatched++; return timeOf(left) == 2*unmatched-1 },
		},
		Next: func(c *flow.Context, _ string, correct bool) {
			if !correct {
				r.Fatalf("wrong result at %d ms", c.Time)
			}
		},
	})
	require.NoError(r, err)
	for ms := range n {
		op.PushLeft(r.at(ms), key(ms), valueAt(ms))
		r.processed(0)
	}
	for ms := int64(0); ms < n; ms += 2 {
		op.PushRight(r.at(ms), key(ms), valueAt(ms))
		r.processed(0)
	}
	r.advance(math.MaxInt64 / 2)
	return pairs, unmatched
}

func oneKey(int64) string { return "hot" }

func TestJoinOfHotKeyDecodesOnlyResults(t *testing.T) {
	for _, kind := range []joindef.Kind{joindef.Inner, joindef.LeftOuter} {
		t.Run(kind.String(), func(t *testing.T) {
			r, decoded := newRunner(t, budget, commitEvery), 0
			pairs, unmatched := runJoin(r, kind, records, oneKey, counted{&decoded})
			require.EqualValues(t, records/2, pairs)
			require.EqualValues(t, int(kind)*records/2, unmatched)
			require.LessOrEqual(t, int64(decoded), pairs+unmatched)
			r.requireLinear(decoded, 1)
		})
	}
}

// runSliding aggregates n records, a millisecond apart, to the first and last timestamp of each window of n/2 ms. It
// checks and counts the results.
func runSliding(r *runner, n int64, key func(ms int64) string, values serde.Serde[string]) (windows int64) {
	size, single := n/2, key(0) != key(1)
	span := func(a, b string) string { return a[:8] + b[8:] }
	push, err := operator.Sliding(r.task, operator.Spec[string, string, string]{
		Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "spans", Kind: store.SlidingKind}, Key: serde.String, Value: values,
		Fold: operator.Fold[string, string]{Merge: span, Add: func(a, v string, _ int64, existed bool) string {
			if existed {
				return span(a, v)
			}
			return v
		}},
		Final: func(c *flow.Context, _ string, a string) {
			windows++
			if want := fmt.Sprintf("%08d%08d", max(c.Time-size, 0), min(c.Time, n-1)); !single && a[:16] != want {
				r.Fatalf("the window that ends at %d ms spans %s, want %s", c.Time, a[:16], want)
			}
		},
	}, windowdef.Sliding(time.Duration(size)*time.Millisecond).Grace(time.Duration(n/2)*time.Millisecond))
	require.NoError(r, err)
	for ms := range n {
		push(r.at(ms), key(ms), fmt.Sprintf("%08d%08d", ms, ms)+padding)
		if old := ms - n/4; old >= 0 && ms%10 == 0 { // updates a row whose value may be evicted
			push(r.at(old), key(old), fmt.Sprintf("%08d%08d", old, old)+padding)
		}
		r.processed(ms)
	}
	r.advance(math.MaxInt64 / 2)
	return windows
}

func TestSlidingWindowsOfHotKeyReadEachRowFewTimes(t *testing.T) {
	r, decoded := newRunner(t, budget, commitEvery), 0
	require.EqualValues(t, records+records/2, runSliding(r, records, oneKey, counted{&decoded}))
	require.Positive(t, decoded)
	r.requireLinear(decoded, 4)
}

func TestAsOfJoinOfHotKeyReadsEachVersionFewTimes(t *testing.T) {
	r, decoded, results := newRunner(t, budget, commitEvery), 0, 0
	table, err := operator.NewVersioned(r.task, operator.Spec[string, string, string]{
		Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "history", Kind: store.Versions, TTL: records * 3 / 4},
		Key: serde.String, Value: counted{&decoded},
	})
	require.NoError(t, err)
	push, err := operator.AsOf(r.task, operator.AsOfSpec[string, string, string, bool]{
		Node: 1, Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "waiting", Kind: store.JoinKind, Window: "as-of"}, Key: serde.String,
		Value: counted{&decoded}, Table: table, Grace: records / 2,
		Pair: func(v string, version *string) bool { return version != nil && v == *version },
		Next: func(c *flow.Context, _ string, correct bool) {
			results++
			require.True(t, correct, "wrong version at %d ms", c.Time)
		},
	})
	require.NoError(t, err)
	for ms := range int64(records) {
		table.Push(r.at(ms), "hot", valueAt(ms))
		push(r.at(ms), "hot", valueAt(ms))
		r.processed(ms)
	}
	r.advance(2 * records)
	require.Equal(t, records, results)
	r.Logf("%d values decoded", decoded)
	require.LessOrEqual(t, decoded, 8*records)
	require.LessOrEqual(t, r.kept, r.budget)
}

// A stream-stream join reserves the first byte of each value for flags. An as-of join has the same store, but no such byte.
func TestAsOfJoinKeepsAnyBytesInItsFiles(t *testing.T) {
	r, results := newRunner(t, budget, commitEvery), 0
	bytesAt := func(ms int64) string { return strings.Repeat(string([]byte{byte(ms)}), int(ms%3)*1000) }
	table, err := operator.NewVersioned(r.task, operator.Spec[string, string, string]{
		Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "history", Kind: store.Versions, TTL: records},
		Key: serde.String, Value: serde.String,
	})
	require.NoError(t, err)
	push, err := operator.AsOf(r.task, operator.AsOfSpec[string, string, string, string]{
		Node: 1, Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "waiting", Kind: store.JoinKind, Window: "as-of"}, Key: serde.String,
		Value: serde.String, Table: table, Grace: records, Pair: func(v string, _ *string) string { return v },
		Next: func(_ *flow.Context, _, v string) {
			require.Equal(t, bytesAt(int64(results)), v)
			results++
		},
	})
	require.NoError(t, err)
	for ms := range int64(records) {
		push(r.at(ms), "hot", bytesAt(ms))
		r.processed(ms)
	}
	require.LessOrEqual(t, r.kept, r.budget)
	r.advance(3 * records)
	require.Equal(t, records, results)
}

// The open sessions of a key in use stay in memory.
func TestSessionsOfHotKeyAreNotReloaded(t *testing.T) {
	r, decoded, results := newRunner(t, budget, commitEvery), 0, int64(0)
	push, err := operator.Session(r.task, operator.Spec[string, string, string]{
		Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "visits", Kind: "session"}, Key: serde.String, Value: counted{&decoded},
		Fold: operator.Fold[string, string]{Add: func(_, v string, _ int64, _ bool) string { return v }},
		Final: func(_ *flow.Context, _ string, v string) {
			require.Equal(t, 10*results, timeOf(v))
			results++
		},
	}, windowdef.Gap(time.Millisecond).Grace(time.Hour))
	require.NoError(t, err)
	for i := range int64(records) {
		push(r.at(10*i), "hot", valueAt(10*i))
		r.processed(0)
	}
	r.advance(math.MaxInt64 / 2)
	require.EqualValues(t, records, results)
	require.LessOrEqual(t, decoded, records)
}

// runProcessor calls f for each record of a hot key, with the given variable.
func runProcessor(r *runner, variable store.Declared, f func(ms int64)) {
	name, piece := store.Name(variable)
	p, log, _, err := r.task.Store(0, store.Descriptor{Name: "own", Kind: store.Processing, Pieces: map[string]store.Piece{name: piece}})
	require.NoError(r, err)
	s, err := store.OpenPieces(p, log, []store.Declared{variable})
	require.NoError(r, err)
	for ms := range int64(records) {
		s.Begin([]byte("hot"), ms, 0, false)
		f(ms)
		require.NoError(r, s.End())
		if r.records++; r.records%commitEvery > 0 {
			continue
		}
		r.commit++
		require.NoError(r, s.Flush(r.commit, nil))
		s.Committed(r.commit, store.Position{Offset: r.logged})
		r.peak = max(r.peak, s.Bytes())
		_, err := s.Evict(s.Bytes() - r.budget)
		require.NoError(r, err)
		r.kept = max(r.kept, s.Bytes())
	}
}

// Foreign-key joins store their subscribers in a Map.
func TestProcessorCollectionsOfHotKeyReadOnlyRequestedEntries(t *testing.T) {
	t.Run("list", func(t *testing.T) {
		r, decoded := newRunner(t, budget, commitEvery), 0
		list := store.NewList[string]("list", counted{&decoded}, 0)
		runProcessor(r, list, func(ms int64) { list.Append(valueAt(ms)) })
		r.requireLinear(decoded, 0)
	})
	t.Run("map", func(t *testing.T) {
		r, decoded := newRunner(t, budget, commitEvery), 0
		m := store.NewMap[int64, string]("map", serde.Int64, counted{&decoded}, 0)
		runProcessor(r, m, func(ms int64) {
			m.Put(ms, valueAt(ms))
			v, _ := m.Get(ms / 2)
			require.Equal(t, ms/2, timeOf(v))
		})
		r.requireLinear(decoded, 1)
	})
	t.Run("series", func(t *testing.T) {
		r, decoded := newRunner(t, budget, commitEvery), 0
		entries := store.NewSeries[string]("series", counted{&decoded}, time.Hour)
		series := state.Series[string]{Map: (*state.Map[time.Time, string])(entries)}
		runProcessor(r, entries, func(ms int64) {
			series.Put(time.UnixMilli(ms), valueAt(ms))
			_, v, _ := series.Latest(time.UnixMilli(ms/2 + 1))
			require.Equal(t, ms/2, timeOf(v))
		})
		r.requireLinear(decoded, 16) // a scan reads at least 16 entries
	})
}
