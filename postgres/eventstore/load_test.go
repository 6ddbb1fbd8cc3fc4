package eventstore_test

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/internal/pgtest"
)

// withSnapshots returns a definition that takes a snapshot every five events, and counts the calls of Apply.
func withSnapshots(calls *int) eventstore.Aggregate[account, change] {
	a := definition()
	a.SnapshotEvery = 5
	a.Apply = func(s account, c change) account { *calls++; return applyChange(s, c) }
	return a
}

func TestSnapshotsAreOnlyACache(t *testing.T) {
	var calls int
	b := bankOn(t, pgtest.Shared(t).Pool(t), withSnapshots(&calls))
	var want account
	var version int64
	check := func(b *bank, wantCalls int64) {
		t.Helper()
		calls = 0
		got, gotVersion := b.load(alice, latest)
		require.Equal(t, want, got)
		require.Equal(t, version, gotVersion)
		require.EqualValues(t, wantCalls, calls)
	}
	add := func() {
		version++
		b.deposits(alice, version)
		want = applyChange(want, deposited{version})
	}
	for range 12 {
		add()
		check(b, version%5)
	}
	for _, sql := range []string{"DELETE FROM weir_snapshots", `UPDATE weir_snapshots SET state = '\xc1'`} {
		b.exec(sql)
		check(b, version)
		add() // replaces the snapshot at once
		check(b, 0)
	}

	changed := withSnapshots(&calls)
	changed.SnapshotVersion = 2
	check(bankOn(t, b.pool, changed), version)

	_, err := b.Append(b.ctx, nil, alice, version, event.Meta{}, noted{}, noted{})
	require.NoError(t, err)
	want, version = applyChange(applyChange(want, noted{}), noted{}), version+2
	check(b, 0)
}

func TestSnapshotOfStateWithOtherFieldsIsIgnored(t *testing.T) {
	b := bankOn(t, pgtest.Shared(t).Pool(t), withSnapshots(new(int)))
	b.deposits(alice, 1, 1, 1, 1, 1, 1)
	type counted struct{ Balance, Checksum, Events int64 }
	got, _, err := eventstore.New(newDB(b.pool), eventstore.Aggregate[counted, change]{
		Name: "account", Topic: "accounts", Events: changes, SnapshotEvery: 5,
		Apply: func(s counted, _ change) counted { s.Events++; return s },
	}).Load(b.ctx, alice, latest)
	require.NoError(t, err)
	require.EqualValues(t, 6, got.Events)
}

func TestLoadAsOfReturnsWholeCommands(t *testing.T) {
	b := bankOn(t, pgtest.Shared(t).Pool(t), withSnapshots(new(int)))
	type point struct {
		state   account
		version int64
		time    time.Time
	}
	history, random := []point{{}}, rand.New(rand.NewPCG(1, 2))
	for i := range 10 {
		var p point
		var err error
		p.state, p.version, err = b.Execute(b.ctx, nil, alice, command(i), func(account) ([]change, error) {
			return []change{deposited{random.Int64N(99)}, withdrawn{3}, deposited{5}}[:1+random.IntN(3)], nil
		})
		require.NoError(t, err)
		require.NoError(t, b.pool.QueryRow(b.ctx, "SELECT max(recorded_at) FROM weir_events").Scan(&p.time))
		history = append(history, p)
	}
	for range 2 {
		for i, p := range history[1:] {
			state, version := b.load(alice, p.time.In(time.FixedZone("", 5*3600)))
			require.Equal(t, p, point{state, version, p.time})
			state, version = b.load(alice, p.time.Add(-time.Nanosecond))
			require.Equal(t, history[i], point{state, version, history[i].time})
			state, version, err := b.Execute(b.ctx, nil, alice, command(i), deposit(1))
			require.NoError(t, err)
			require.Equal(t, p, point{state, version, p.time})
		}
		b.exec("DELETE FROM weir_snapshots")
	}
}

func TestEventTimesDoNotDecreaseWhenTheClockIsSetBack(t *testing.T) {
	b := newBank(t)
	b.deposits(alice, 1)
	b.exec("UPDATE weir_aggregates SET recorded_at = '2999-01-01'")
	b.deposits(alice, 1, 1)
	require.Equal(t, "2", b.text("SELECT count(*) FROM weir_events WHERE recorded_at = '2999-01-01'"))
}

func TestOldEventsAreUpcastForLoadsAndProjections(t *testing.T) {
	type inEuros struct{ Euros int64 }
	old := definition()
	old.Events, old.SnapshotEvery = event.Union(map[string]change{"deposited": inEuros{}}), 3
	before := bankOn(t, pgtest.Shared(t).Pool(t, balancesTable("balances")), old)
	_, err := before.Append(before.ctx, nil, alice, 0, event.Meta{}, inEuros{12})
	require.NoError(t, err)

	current := definition()
	current.Events = event.Union(map[string]change{"deposited": deposited{}}, func(e []byte) ([]byte, error) {
		return bytes.Replace(e, []byte(`"Euros":12`), []byte(`"Cents":1200`), 1), nil
	})
	b := bankOn(t, before.pool, current)
	b.deposits(alice, 34)
	a, _ := b.load(alice, latest)
	require.EqualValues(t, 1234, a.Balance)
	require.NoError(t, b.Rebuild(b.ctx, balances("balances")))
	require.Equal(t, "alice=1234/2", b.summary("balances"))
	require.Equal(t, "{1,2}", b.text("SELECT array_agg(schema_version ORDER BY version) FROM weir_events"))

	_, _, err = before.Execute(b.ctx, nil, alice, event.Meta{}, deposit(1))
	require.ErrorContains(t, err, "cannot decode event 2")
	require.False(t, flow.IsPermanent(err), "a saga would take it for a refusal")
	_, err = before.Append(b.ctx, nil, alice, 2, event.Meta{}, inEuros{1})
	require.NoError(t, err, "a snapshot that cannot be taken must not fail the command")
}

func TestMissingEventIsReported(t *testing.T) {
	b := newBank(t)
	b.deposits(alice, 1, 2, 3)
	b.deposits(bob, 1, 2)
	b.exec("ALTER TABLE weir_events DISABLE TRIGGER ALL; DELETE FROM weir_events WHERE version = 2")
	_, _, err := b.Load(b.ctx, alice, latest)
	require.ErrorContains(t, err, "event 2 is not in table weir_events")
	_, _, err = b.Execute(b.ctx, nil, bob, event.Meta{}, deposit(1))
	require.ErrorContains(t, err, "event 2 is not in table weir_events")
}
