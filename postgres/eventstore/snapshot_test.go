package eventstore_test

import (
	"encoding/json"
	"math/big"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/serde"
)

// loadsFromSnapshot checks that a program whose only event results in the given state loads that state. The first program appends it.
func loadsFromSnapshot[S any](b *bank, name string, s serde.Serde[S], state S) bool {
	b.t.Helper()
	var replayed bool
	store := eventstore.New(newDB(b.pool), eventstore.Aggregate[S, change]{
		Name: name, Topic: "accounts", Events: changes, SnapshotEvery: 1, Snapshots: s,
		Apply: func(S, change) S { replayed = true; return state },
	})
	_, err := store.Append(b.ctx, nil, alice, 0, command(1), noted{})
	require.NoError(b.t, err)
	replayed = false
	got, _, err := store.Load(b.ctx, alice, latest)
	require.NoError(b.t, err)
	require.Equal(b.t, state, got, name)
	return !replayed
}

func TestSnapshotOfAChangedUnionIsIgnored(t *testing.T) {
	type inner = struct{ Cents int64 }
	type renamed = struct{ Sum int64 }
	b := newBank(t)
	for name, states := range map[string][2]any{
		"renamed":      {inner{100}, renamed{100}},
		"added":        {inner{100}, struct{ Cents, Events int64 }{100, 1}},
		"nested":       {&struct{ All []inner }{[]inner{{100}}}, &struct{ All []renamed }{[]renamed{{100}}}},
		"another case": {deposited{100}, withdrawn{100}},
	} {
		for i, state := range states {
			require.Equal(t, i == 0, loadsFromSnapshot(b, name, event.Union(map[string]any{"open": state}), state), name)
		}
	}
}

// A purse encodes itself, with a field name that its type does not show.
type purse struct{ cents int64 }

var purseField string

func (p purse) MarshalText() ([]byte, error) {
	return json.Marshal(map[string]int64{purseField: p.cents})
}

func (p *purse) UnmarshalText(text []byte) error {
	var fields map[string]int64
	err := json.Unmarshal(text, &fields)
	p.cents = fields[purseField]
	return err
}

func TestSnapshotOfAChangedMarshalerIsIgnored(t *testing.T) {
	type state struct{ Purses map[string][]*purse }
	b := newBank(t)
	for _, purseField = range []string{"cents", "sum"} {
		s := state{map[string][]*purse{"a": {{100}}, "b": {{1}, {2}}, "c": {{3}}}}
		require.Equal(t, purseField == "cents", loadsFromSnapshot(b, "default", nil, s))
		require.Equal(t, purseField == "cents", loadsFromSnapshot(b, "JSON", serde.JSON[state](), s))
	}
}

// decodesAs is a serde that ignores its data.
type decodesAs[S any] func() S

func (decodesAs[S]) Append(dst []byte, _ S) ([]byte, error) { return dst, nil }
func (f decodesAs[S]) Decode([]byte) (S, error)             { return f(), nil }

func TestSnapshotIsTakenOnlyIfItCanBeRestored(t *testing.T) {
	type holder struct{ Value any }
	b := newBank(t)
	require.False(t, loadsFromSnapshot(b, "lost type", serde.JSON[holder](), holder{deposited{100}}))
	require.False(t, loadsFromSnapshot(b, "random", decodesAs[int64](rand.Int64), 1))
	require.Equal(t, "0", b.text("SELECT count(*) FROM weir_snapshots"))

	library := holder{[]any{1, big.NewRat(25, 2), time.Unix(1, 0).UTC(), []byte{1}}}
	require.True(t, loadsFromSnapshot(b, "library types", serde.Lossless(serde.JSON[holder]()), library))
	cycle := func() *holder {
		h := &holder{}
		h.Value = map[int]any{1: h, 2: []any{h}}
		return h
	}
	require.True(t, loadsFromSnapshot(b, "cycle", decodesAs[*holder](cycle), cycle()))
}

func TestSnapshotWithoutFingerprintIsUsedOnlyForAPlainState(t *testing.T) {
	b := newBank(t)
	for _, hasFingerprint := range []bool{true, false} {
		require.True(t, loadsFromSnapshot(b, "plain", nil, account{Balance: 100}))
		require.Equal(t, hasFingerprint, loadsFromSnapshot[change](b, "union", changes, deposited{100}))
		b.exec(`UPDATE weir_snapshots SET format = substring(format FROM '^\S+ \S+ \S+')`) // as c6150998 writes it
	}
}
