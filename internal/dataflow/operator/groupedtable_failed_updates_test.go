package operator

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/subkey"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/serde"
)

// A row takes each value in turn, where 0 deletes it. Values from 10 on fail until their dead letters are redriven.
func TestRedrivenChangeCountsOnce(t *testing.T) {
	changes := ChangeSerde[int64]{serde.Int64}
	for _, values := range [][]int64{{10}, {2, 10}, {10, 0}, {10, 3}, {2, 10, 20}, {10, 2, 10}} {
		r, fixed, sum := newFixture(t), false, int64(0)
		push, err := GroupedTable(r.task, Spec[string, Change[int64], int64]{
			Node: node, Key: serde.String, Value: serde.Int64, Descriptor: store.Descriptor{Name: "sum", Kind: "key-value"},
			Policy: &flow.Policy{Action: flow.DeadLetter, Topic: "dlq"},
			Changes: func(c *flow.Context, _ string, ch Change[int64]) {
				require.NotContains(t, headerText(c.Headers), ledgerHeader)
				sum = ch.New.Value
			},
		}, Regrouping[int64, int64]{
			Rows: serde.Int64, Zero: func() int64 { return 0 }, Remove: func(a, v int64) int64 { return a - v },
			Add: func(a, v int64) int64 {
				if v >= 10 && !fixed {
					panic("bug")
				}
				return a + v
			},
		})
		require.NoError(t, err)
		deliver := func(value []byte, headers []kgo.RecordHeader) {
			ch, err := changes.Decode(value)
			require.NoError(t, err)
			r.ctx.Source, r.ctx.Headers = &kgo.Record{Value: value, Headers: headers}, headers
			push(&r.ctx, "all", ch)
			require.Empty(t, r.failure())
		}
		change := func(from, to int64) {
			value, err := changes.Append(nil, Change[int64]{
				Old: Entry[int64]{Value: from, Present: from != 0}, New: Entry[int64]{Value: to, Present: to != 0},
			})
			require.NoError(t, err)
			deliver(value, nil)
		}
		change(0, 1)
		current := int64(0)
		for _, v := range values {
			change(current, v)
			current = v
		}
		fixed = true
		require.NotEmpty(t, r.sent)
		for _, letter := range r.sent {
			deliver(letter.value, letter.headers)
		}
		require.Equal(t, 1+current, sum, values)
		change(current, 0)
		require.Equal(t, int64(1), sum, values)

		require.NoError(t, r.task.Stateful()[0].Flush(&r.ctx, 1, 0))
		for _, key := range r.log[1:] {
			require.Contains(t, key, " deleted", "the ledger is empty")
		}
		push(&r.ctx, string(subkey.New("all", "", 0)), Change[int64]{})
		require.Contains(t, headerText(r.sent[len(r.sent)-1].headers), "reserves")
	}
}

func requireEncoding[T any](t *testing.T, s serde.Serde[T], v T, want string) {
	t.Helper()
	encoded, err := s.Append(nil, v)
	require.NoError(t, err)
	require.Equal(t, want, string(encoded))
	decoded, err := s.Decode([]byte(want))
	require.NoError(t, err)
	require.Equal(t, v, decoded)
}

func TestGroupAndStepGoldenBytes(t *testing.T) {
	const extended = "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02"
	groups := GroupSerde[string]{serde.String}
	requireEncoding(t, groups, Group[string]{Rows: 2, Value: "v"}, "\x04v") // format 1
	requireEncoding(t, groups, Group[string]{Rows: 2, Value: "v", Failed: 1, Extra: "x"}, extended+"\x04\x02\x01xv")
	requireEncoding(t, groups, Group[string]{Failed: 1}, extended+"\x00\x02\x00")

	type step = unfolded[string, string]
	steps := unfoldedSerde[string, string]{listSerde[string]{serde.String}, serde.String}
	requireEncoding(t, steps, step{total: "t", hasTotal: true, values: []string{"v"}}, "\x01\x01t\x01v") // format 1
	requireEncoding(t, steps, step{chunks: 7, values: []string{"v"}}, "\x02\x00\x00\x00\x07\x00\x01v")
	requireEncoding(t, steps, step{isChunk: true, values: []string{"v"}}, "\x03\x00\x01v")

	require.Equal(t, "k\xff\x9c\x4e\xd1\x07\xb3\x62\xf8\x1a\xe5\x8d\x30\xc7\x5b\xa9\xfen\x00\x00\x00\x07", string(subkey.New("k", "n", 7)))
}
