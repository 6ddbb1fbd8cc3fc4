package operator

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// An fkJoinFixture is a foreign-key join with one left task, three right tasks and one result task. Messages between
// them are queued until the test delivers them.
type fkJoinFixture struct {
	t      *testing.T
	rng    *rand.Rand
	queues map[string][]func() // one FIFO queue per pair of tasks
	tasks  []*fixture

	left      flow.Push[string, Change[int64]]
	rights    [3]*ForeignRight[string, int64, int64, string, string]
	result    *ForeignResult[string, string]
	leftRows  map[string]int64
	rightRows map[int64]string
	results   map[string]string // the result table, rebuilt from its changes
}

// foreignKey returns a row's foreign key; negative rows have none. Key k belongs to right task k%3.
func foreignKey(n int64) (int64, bool) { return n % 10, n >= 0 }

func newFKJoinFixture(t *testing.T, seed uint64, left bool) *fkJoinFixture {
	f := &fkJoinFixture{t: t, rng: rand.New(rand.NewPCG(seed, 1)), queues: map[string][]func(){},
		leftRows: map[string]int64{}, rightRows: map[int64]string{}, results: map[string]string{}}
	joiner := Joiner[KeyedEntry[string, int64], string, string]{
		Pair: func(n KeyedEntry[string, int64], s string) string { return fmt.Sprint(n.Value, "+", s) },
	}
	if left {
		joiner.Left = func(n KeyedEntry[string, int64]) string { return fmt.Sprint(n.Value, "+nothing") }
	}
	task := func() *fixture {
		r := newFixture(t)
		f.tasks = append(f.tasks, r)
		return r
	}
	keeps := task()
	var err error
	f.result, err = NewForeignResult(keeps.task, Spec[string, string, string]{
		Node: node, Policy: &flow.Policy{}, Key: serde.String, Value: serde.String,
		Descriptor: store.Descriptor{Name: "results", Kind: "key-value"},
		Changes:    f.changed, Updates: func(*flow.Context, string, string) {},
	}, 0, store.Descriptor{Name: "seen", Kind: "key-value"})
	require.NoError(t, err)
	for i := range f.rights {
		r := task()
		d := store.Descriptor{Name: "subscribers", Kind: store.Processing}
		DescribeSubscribers(&d, serde.Int64)
		right := &ForeignRight[string, int64, int64, string, string]{
			Spec: Spec[int64, struct{}, struct{}]{Node: node, Policy: &flow.Policy{}, Key: serde.Int64, Descriptor: d},
			Left: serde.String, Value: serde.Int64, Joiner: joiner,
			Right: func(_ *flow.Context, k int64, _ []byte) Entry[string] {
				s, ok := f.rightRows[k]
				return Entry[string]{Value: s, Present: ok}
			},
			Respond: func(_ *flow.Context, k string, m Report[string]) {
				m = throughSerde(t, ReportSerde[string]{serde.String}, m)
				f.enqueue(fmt.Sprint("answers of ", i), func() { f.result.PushResponse(&keeps.ctx, k, m) })
			},
		}
		f.rights[i], err = right.Open(r.task)
		require.NoError(t, err)
	}
	sends := task()
	f.left, err = ForeignLeft[string, int64, int64, string]{
		Spec: Spec[string, int64, int64]{
			Node: node, Policy: &flow.Policy{}, Key: serde.String, Descriptor: store.Descriptor{Name: "sent", Kind: "key-value"},
		},
		Foreign: serde.Int64, ForeignKey: func(r KeyedEntry[string, int64]) (int64, bool) { return foreignKey(r.Value) }, Unmatched: joiner.Left,
		Subscribe: func(_ *flow.Context, k int64, s Subscription[int64]) {
			s = throughSerde(t, SubscriptionSerde[int64]{serde.Int64}, s)
			f.enqueue(fmt.Sprint("subscriptions to ", k%3), func() { f.rights[k%3].PushLeft(&f.tasks[1+k%3].ctx, k, s) })
		},
		Notify: func(_ *flow.Context, k string, m Report[string]) {
			m = throughSerde(t, ReportSerde[string]{serde.String}, m)
			f.enqueue("of the left", func() { f.result.PushLeft(&keeps.ctx, k, m) })
		},
	}.Open(sends.task)
	require.NoError(t, err)
	return f
}

func throughSerde[T any](t *testing.T, s serde.Serde[T], v T) T {
	b, err := s.Append(nil, v)
	require.NoError(t, err)
	v, err = s.Decode(b)
	require.NoError(t, err)
	return v
}

func (f *fkJoinFixture) enqueue(queue string, deliver func()) {
	f.queues[queue] = append(f.queues[queue], deliver)
}

// deliver delivers the oldest message of some queue, and reports whether there was
// any.
func (f *fkJoinFixture) deliver() bool {
	names := slices.Sorted(maps.Keys(f.queues))
	if len(names) == 0 {
		return false
	}
	name := names[f.rng.IntN(len(names))]
	next := f.queues[name][0]
	if f.queues[name] = f.queues[name][1:]; len(f.queues[name]) == 0 {
		delete(f.queues, name)
	}
	next()
	for _, r := range f.tasks {
		require.Empty(f.t, r.failure())
	}
	return true
}

// changed checks a change of the result table and applies it to f.results.
func (f *fkJoinFixture) changed(_ *flow.Context, k string, ch Change[string]) {
	was, ok := f.results[k]
	require.Equal(f.t, ok, ch.Old.Present, "%s", k)
	require.Equal(f.t, was, ch.Old.Value)
	if delete(f.results, k); ch.New.Present {
		f.results[k] = ch.New.Value
	}
}

// change changes a row of either table.
func (f *fkJoinFixture) change() {
	deleted := f.rng.IntN(4) == 0
	if f.rng.IntN(3) == 0 {
		k := f.rng.Int64N(5)
		was, ok := f.rightRows[k]
		ch := Change[string]{Old: Entry[string]{Value: was, Present: ok}}
		if delete(f.rightRows, k); !deleted {
			ch.New = Entry[string]{Value: fmt.Sprint(f.rng.IntN(100)), Present: true}
			f.rightRows[k] = ch.New.Value
		}
		f.rights[k%3].PushRight(&f.tasks[1+k%3].ctx, k, ch)
		return
	}
	k := string('a' + rune(f.rng.IntN(4)))
	was, ok := f.leftRows[k]
	ch := Change[int64]{Old: Entry[int64]{Value: was, Present: ok}}
	if delete(f.leftRows, k); !deleted {
		ch.New = Entry[int64]{Value: 10*f.rng.Int64N(3) + f.rng.Int64N(5), Present: true}
		if f.rng.IntN(6) == 0 {
			ch.New.Value = -1
		}
		f.leftRows[k] = ch.New.Value
	}
	f.left(&f.tasks[4].ctx, k, ch)
}

// For any delivery order, the result converges to the join of both tables, and deleted rows leave no state.
func TestForeignKeyJoinConvergesInAnyOrder(t *testing.T) {
	for _, left := range []bool{false, true} {
		for seed := range uint64(20) {
			f := newFKJoinFixture(t, seed, left)
			for range 40 {
				for range 1 + f.rng.IntN(12) {
					f.change()
					for f.rng.IntN(3) > 0 && f.deliver() {
					}
				}
				for f.deliver() {
				}
				want := map[string]string{}
				for k, n := range f.leftRows {
					key, refers := foreignKey(n)
					if s, ok := f.rightRows[key]; ok && refers {
						want[k] = fmt.Sprint(n, "+", s)
					} else if left {
						want[k] = fmt.Sprint(n, "+nothing")
					}
				}
				require.Equal(t, want, f.results, "seed %d", seed)
				f.checkStores(want)
			}
		}
	}
}

// checkStores checks the contents of the result and subscription stores.
func (f *fkJoinFixture) checkStores(want map[string]string) {
	kept, results := 0, map[string]string{}
	require.NoError(f.t, f.result.store.All(func(string, *store.Row[ForeignRow[string]]) bool { kept++; return true }))
	require.Equal(f.t, len(f.leftRows), kept, "one row for each left row")
	require.NoError(f.t, f.result.Each(func(k any, _ window.Span, v any) bool {
		results[k.(string)] = v.(string)
		return true
	}))
	require.Equal(f.t, want, results)
	subscribers := map[int64]int{}
	for _, r := range f.rights {
		require.NoError(f.t, r.Each(func(_ any, _ window.Span, v any) bool { subscribers[v.(int64)]++; return true }))
	}
	for _, n := range f.leftRows {
		if _, refers := foreignKey(n); refers {
			if subscribers[n]--; subscribers[n] == 0 {
				delete(subscribers, n)
			}
		}
	}
	require.Empty(f.t, subscribers, "expected one subscription per row with a foreign key")
}

func TestForeignKeyJoinRejectsTruncatedMessages(t *testing.T) {
	whole := func(b []byte, err error) []byte {
		require.NoError(t, err)
		return b
	}
	sub := Subscription[string]{Key: []byte("key"), From: 3, Number: 1 << 40, Left: "v"}
	kept, report := subscriber[string]{sub, -5, nil}, Report[string]{From: 3, Number: 1 << 40, Kind: reportResult}
	for _, c := range []struct {
		bytes  []byte
		least  int // length of the shortest valid prefix
		decode func([]byte) error
	}{
		{whole(SubscriptionSerde[string]{serde.String}.Append(nil, sub)), 12, func(b []byte) error {
			_, err := SubscriptionSerde[string]{serde.String}.Decode(b)
			return err
		}},
		{whole(subscriberSerde[string]{SubscriptionSerde[string]{serde.String}}.Append(nil, kept)), 14, func(b []byte) error {
			_, err := subscriberSerde[string]{SubscriptionSerde[string]{serde.String}}.Decode(b)
			return err
		}},
		{whole(ReportSerde[string]{serde.String}.Append(nil, report)), 8, func(b []byte) error {
			_, err := ReportSerde[string]{serde.String}.Decode(b)
			return err
		}},
		{whole(ForeignRowSerde[string]{serde.String}.Append(nil, ForeignRow[string]{Number: 1 << 40, Has: true})), 7, func(b []byte) error {
			_, err := ForeignRowSerde[string]{serde.String}.Decode(b)
			return err
		}},
	} {
		for n := range c.bytes {
			if n < c.least {
				require.Error(t, c.decode(c.bytes[:n]), "%d of %d bytes", n, len(c.bytes))
			}
		}
		require.NoError(t, c.decode(c.bytes))
	}
	_, err := SubscriptionSerde[string]{serde.String}.Decode([]byte{2, 0, 0, 0})
	require.ErrorIs(t, err, errForeignTruncated)
	_, err = ReportSerde[string]{serde.String}.Decode([]byte{4, 0, 0})
	require.ErrorIs(t, err, errForeignTruncated)
	_, err = ForeignRowSerde[string]{serde.String}.Decode([]byte{0, 2})
	require.ErrorIs(t, err, errForeignTruncated)
}
