package operator

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

func TestChangeKeepsOldValueOfMutatedAggregate(t *testing.T) {
	r := newFixture(t)
	var changes []Change[map[string]int64]
	push, err := Aggregate(r.task, Spec[string, string, map[string]int64]{
		Node: node, Policy: &flow.Policy{}, Descriptor: store.Descriptor{Name: "words", Kind: "key-value"},
		Key: serde.String, Value: serde.JSON[map[string]int64](),
		Fold: Fold[string, map[string]int64]{Add: func(m map[string]int64, word string, _ int64, _ bool) map[string]int64 {
			if m == nil {
				m = map[string]int64{}
			}
			m[word]++
			return m
		}},
		Changes: func(_ *flow.Context, _ string, ch Change[map[string]int64]) { changes = append(changes, ch) },
	})
	require.NoError(t, err)
	push(&r.ctx, "k", "one")
	push(&r.ctx, "k", "two")
	require.Empty(t, r.failure())
	require.Len(t, changes, 2)
	require.False(t, changes[0].Old.Present)
	require.Equal(t, map[string]int64{"one": 1}, changes[1].Old.Value)
	require.Equal(t, map[string]int64{"one": 1, "two": 1}, changes[1].New.Value)
}

// Re-evaluating a pair that failed before neither counts another failure nor emits a retraction.
func TestTableJoinCountsFailureOnce(t *testing.T) {
	r := newFixture(t)
	left, right := Entry[int64]{}, Entry[int64]{Value: 1, Present: true}
	var changes []Change[int64]
	j := (&TableJoin[string, int64, int64, int64]{
		Node: node, Policy: &flow.Policy{Action: flow.Skip}, Key: serde.String,
		Left:  func(*flow.Context, string, []byte) Entry[int64] { return left },
		Right: func(*flow.Context, string, []byte) Entry[int64] { return right },
		Joiner: Joiner[int64, int64, int64]{Pair: func(l, r int64) int64 {
			if l == 13 {
				panic("thirteen")
			}
			return l + r
		}},
		Next: func(_ *flow.Context, _ string, ch Change[int64]) { changes = append(changes, ch) },
	}).Open()
	present := func(v int64) Entry[int64] { return Entry[int64]{Value: v, Present: true} }

	j.PushLeft(&r.ctx, "k", Change[int64]{New: present(13)})
	left = present(13)
	require.EqualValues(t, 1, r.drops(flow.Failed))
	require.Empty(t, changes)
	j.PushRight(&r.ctx, "k", Change[int64]{Old: right, New: present(2)})
	right = present(2)
	require.EqualValues(t, 1, r.drops(flow.Failed), "only the failure of the new pair is counted")
	require.Empty(t, changes)
	j.PushLeft(&r.ctx, "k", Change[int64]{Old: left, New: present(5)})
	require.Zero(t, r.drops(flow.Failed))
	require.Equal(t, []Change[int64]{{New: present(7)}}, changes)
}

func TestDownstreamFailureAbortsUpdatesFlush(t *testing.T) {
	r := newFixture(t)
	calls := 0
	push := Updates(r.task, UpdatesSpec[string, int64]{
		Node: node, Policy: &flow.Policy{}, Key: serde.String,
		Next: func(c *flow.Context, _ string, _ int64) {
			calls++
			c.Fail(errors.New("no more"))
		},
	})
	for _, k := range []string{"a", "b"} {
		push(&r.ctx, k, Change[int64]{New: Entry[int64]{Value: 1, Present: true}})
	}
	require.ErrorContains(t, r.task.Stateful()[0].Flush(&r.ctx, 0, 0), "no more")
	require.Equal(t, 1, calls)
}

// Changes round-trip for all value lengths, and Unchanged is true only for equal old and new values.
func TestChangeSerde(t *testing.T) {
	s := ChangeSerde[string]{serde.String}
	changed := func(old, now string) Change[string] {
		return Change[string]{Entry[string]{Value: old, Present: old != ""}, Entry[string]{Value: now, Present: now != ""}}
	}
	long := strings.Repeat("v", 40_000)
	for _, old := range []string{"", "a", long[:127], long[:128], long} {
		for _, now := range []string{"", "a", "b", long[:127], long[:128], long} {
			b, err := s.Append([]byte("before"), changed(old, now))
			require.NoError(t, err)
			got, err := s.Decode(b[len("before"):])
			require.NoError(t, err)
			require.Equal(t, changed(old, now), got)
			require.Equal(t, old == now && old != "", Unchanged(s)(b[len("before"):]))
		}
	}
	require.Nil(t, Unchanged(serde.String))
}
