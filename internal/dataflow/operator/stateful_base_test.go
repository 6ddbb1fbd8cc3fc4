package operator

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

func TestRequireKey(t *testing.T) {
	r := newFixture(t)
	b := &base[int64, int64, int64]{Spec: Spec[int64, int64, int64]{Node: node, Policy: &flow.Policy{Action: flow.Skip}, Key: even{}}}
	for range 2 { // the second call reuses the buffer
		key, ok := b.requireKey(&r.ctx, 4)
		require.True(t, ok)
		require.Equal(t, []byte{4}, key)
	}
	_, ok := b.requireKey(&r.ctx, 1)
	require.False(t, ok)
	require.EqualValues(t, 1, r.drops(flow.Failed))
	r.ctx.RawKey = []byte("raw")
	key, ok := b.requireKey(&r.ctx, 1)
	require.True(t, ok)
	require.Equal(t, "raw", string(key))
	require.Zero(t, r.drops(flow.Failed))
	r.ctx.NullKey = true
	_, ok = b.requireKey(&r.ctx, 4)
	require.False(t, ok)
	require.EqualValues(t, 1, r.drops(flow.NullKey))

	r.ctx.NullKey, r.ctx.RawKey = false, nil
	b.Policy = &flow.Policy{Action: flow.DeadLetter, Topic: "dlq"}
	_, ok = b.requireKey(&r.ctx, 1)
	require.False(t, ok)
	require.Contains(t, headerText(r.sent[0].headers), flow.HeaderAttempts+":1 ")
}

// emit gives a result its own context and then restores the current record's.
func TestEmit(t *testing.T) {
	r := newFixture(t)
	b := &base[int64, int64, int64]{Spec: Spec[int64, int64, int64]{Policy: &flow.Policy{}, Node: node, Key: even{}}}
	r.ctx = flow.Context{
		Env: r.task, Time: 1, Carried: 2, Fired: 3, Window: window.Millis(0, 4), Headers: header("a", "1"), Deleted: true,
		NullKey: true, RawKey: []byte("raw"), Source: &kgo.Record{}, Operator: node,
	}
	before := r.ctx
	row := &store.Row[int64]{Value: 8, Headers: header("b", "2")}
	want := flow.Context{
		Env: r.task, Time: 5, Carried: 6, Fired: 3, Window: window.Millis(0, 9), Headers: header("b", "2"), Operator: node,
		Maker: node, Row: "\x04",
	}
	calls := 0
	next := func(c *flow.Context, k, v int64) {
		got := *c
		if got.RawKey != nil { // if set, it must be the result's key
			require.Equal(t, []byte{4}, got.RawKey)
			got.RawKey = nil
		}
		require.Equal(t, want, got)
		require.EqualValues(t, 4, k)
		require.EqualValues(t, 8*(1-calls), v, "a tombstone has no value")
		calls++
	}
	require.NoError(t, b.emit(&r.ctx, next, "\x04", row, 5, 6, window.Millis(0, 9), false))
	require.Equal(t, before, r.ctx)
	want.Deleted = true
	require.NoError(t, b.emit(&r.ctx, next, "\x04", row, 5, 6, window.Millis(0, 9), true))
	require.Equal(t, 2, calls)

	err := b.emit(&r.ctx, next, "\x05", row, 5, 6, window.Span{}, false)
	require.EqualError(t, err, `operator operator: cannot decode state store key "\x05": odd; deploy a version whose serde decodes it`)
	fails := func(c *flow.Context, _, _ int64) { c.Fail(errors.New("no")) }
	require.EqualError(t, b.emit(&r.ctx, fails, "\x04", row, 5, 6, window.Span{}, false), "no")
	require.Equal(t, "no", r.failure())
	require.Equal(t, before, r.ctx)
}

func TestEach(t *testing.T) {
	b := &base[int64, int64, int64]{Spec: Spec[int64, int64, int64]{Node: node, Key: even{}}}
	keys := []string{"\x02", "\x04"}
	all := func(f func(string, *store.Row[int64]) bool) error {
		for i, k := range keys {
			if !f(k, &store.Row[int64]{Value: int64(i), Start: 10}) {
				return nil
			}
		}
		return errors.New("the end")
	}
	span := func(r *store.Row[int64]) window.Span { return window.Millis(r.Start, 20) }
	var list []any
	more := true
	see := func(k any, w window.Span, v any) bool {
		list = append(list, k, w, v)
		return more
	}
	require.EqualError(t, b.each(all, see, span), "the end")
	require.Equal(t, []any{int64(2), window.Millis(10, 20), int64(0), int64(4), window.Millis(10, 20), int64(1)}, list)
	list, more = nil, false
	require.NoError(t, b.each(all, see, span))
	require.Len(t, list, 3)
	keys[0] = "\x01"
	require.EqualError(t, b.each(all, see, span), `cannot decode state store key "\x01": odd`)
	require.Len(t, list, 3)
}

// Rows outlive the fetch that their headers point into.
func TestCloneHeaders(t *testing.T) {
	require.Nil(t, cloneHeaders(nil))
	require.Nil(t, cloneHeaders([]kgo.RecordHeader{}))
	hs := append(header("a", "1"), header("b", "2")...)
	c := cloneHeaders(hs)
	hs[0].Value[0], hs[1].Key = 'x', "y"
	require.Equal(t, append(header("a", "1"), header("b", "2")...), c)
}

// Only equal headers are shared.
func TestInternHeaders(t *testing.T) {
	b := &base[string, string, string]{}
	first := b.intern(header("a", "1"))
	require.Same(t, &first[0], &b.intern(header("a", "1"))[0])
	for _, other := range [][]kgo.RecordHeader{
		header("a", "2"), header("b", "2"), {{Key: "b"}}, append(header("b", ""), header("c", "")...), nil,
	} {
		require.Equal(t, other, b.intern(other))
	}
	require.Equal(t, header("a", "1"), first)
}

func TestUpdateMetadata(t *testing.T) {
	b, row := base[string, string, int64]{}, &store.Row[int64]{Time: 5}
	note := func(ms int64, h string, existed bool) {
		b.updateMetadata(row, &flow.Context{Time: ms, Headers: header(h, "")}, existed)
	}
	note(-3, "a", false)
	require.EqualValues(t, -3, row.Time, "a new row takes the record's time, even a negative one")
	note(4, "b", true)
	note(2, "c", true)
	require.EqualValues(t, 4, row.Time)
	require.Equal(t, "c:", headerText(row.Headers))

	shared := b.intern(header("c", ""))
	note(5, "c", true)
	require.Same(t, &shared[0], &row.Headers[0], "interned headers are reused immediately")
}
