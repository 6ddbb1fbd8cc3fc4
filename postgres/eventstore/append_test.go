package eventstore_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/serde"
)

func concurrently(n int, f func(i int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { f(i) })
	}
	wg.Wait()
}

//weir:race
func TestConcurrentCommandsDecideOnTheLatestState(t *testing.T) {
	b := newBank(t)
	b.deposits(alice, 100)
	errs := make([]error, 24)
	concurrently(len(errs), func(i int) { _, _, errs[i] = b.Execute(b.ctx, nil, alice, command(i), withdraw(10)) })
	accepted := slices.DeleteFunc(errs, func(err error) bool { return err == errOverdrawn })
	require.Equal(t, make([]error, 10), accepted)
	a, version := b.load(alice, latest)
	require.Equal(t, [2]int64{0, 11}, [2]int64{a.Balance, version})
	require.Equal(t, "{1,2,3,4,5,6,7,8,9,10,11}", b.text("SELECT array_agg(version ORDER BY seq) FROM weir_outbox"))
}

// The callers also hold all connections of the pool while the tables do not exist yet.
//
//weir:race
func TestOneOfConcurrentAppendsWins(t *testing.T) {
	b := newBank(t)
	errs := make([]error, 12)
	concurrently(len(errs), func(i int) {
		errs[i] = pgx.BeginFunc(b.ctx, b.pool, func(tx pgx.Tx) error {
			_, err := b.Append(b.ctx, tx, alice, 0, command(i), deposited{1}, deposited{2})
			return err
		})
	})
	require.Equal(t, []error{nil}, slices.DeleteFunc(errs, func(err error) bool { return errors.Is(err, eventstore.ErrConflict) }))
	for _, expected := range []int64{-1, 1, 3} {
		_, err := b.Append(b.ctx, nil, alice, expected, event.Meta{}, deposited{1})
		require.ErrorIs(t, err, eventstore.ErrConflict)
		require.ErrorContains(t, err, fmt.Sprintf(`account "alice": version conflict: the version is 2, not %d`, expected))
	}
	require.Equal(t, "2", b.text("SELECT count(*) FROM weir_outbox"))
}

func TestRepeatedCommandReturnsItsFirstResult(t *testing.T) {
	b := newBank(t)
	concurrently(8, func(int) {
		version, err := b.Append(b.ctx, nil, alice, 0, command("open"), deposited{5}, deposited{7})
		assert.NoError(t, err)
		assert.EqualValues(t, 2, version)
	})
	first, _, err := b.Execute(b.ctx, nil, alice, command("pay"), withdraw(12))
	require.NoError(t, err)
	_, _, err = b.Execute(b.ctx, nil, alice, command("no-op"), func(account) ([]change, error) { return nil, nil })
	require.NoError(t, err)
	_, _, err = b.Execute(b.ctx, nil, alice, command("rejected"), withdraw(1))
	require.Equal(t, errOverdrawn, err)
	b.deposits(alice, 100)

	for _, id := range []string{"pay", "no-op"} {
		again, version, err := b.Execute(b.ctx, nil, alice, command(id), withdraw(1))
		require.NoError(t, err)
		require.Equal(t, first, again)
		require.EqualValues(t, 3, version)
	}
	require.Equal(t, "4", b.text("SELECT count(*) FROM weir_outbox"))

	for i, fresh := range []event.Meta{command("rejected"), {ID: "pay", Source: "/other"}, {}, {}} {
		_, version, err := b.Execute(b.ctx, nil, alice, fresh, withdraw(1))
		require.NoError(t, err)
		require.EqualValues(t, 5+i, version)
	}
}

func TestTenantsAndAggregateTypesAreSeparate(t *testing.T) {
	b := newBank(t)
	other := definition()
	other.Name = "loan"
	ids := []eventstore.ID{{Key: "1"}, {Tenant: "a", Key: "1"}, {Key: "a/1"}, {Tenant: "a", Key: "b/1"}, {Tenant: "a/b", Key: "1"}}
	for _, store := range []*bank{b, bankOn(t, b.pool, other)} {
		for i, id := range ids {
			a, version, err := store.Execute(b.ctx, nil, id, command("same"), deposit(int64(i)))
			require.NoError(t, err)
			require.Equal(t, [2]int64{int64(i), 1}, [2]int64{a.Balance, version})
		}
	}
	require.Equal(t, "10 5", b.text("SELECT count(DISTINCT id) || ' ' || count(DISTINCT aggregate_id) FROM weir_outbox"))
}

func TestRecordKeysIdentifyAggregates(t *testing.T) {
	require.Equal(t, "7", eventstore.ID{Key: "7"}.String())
	require.Equal(t, "a%2F%25/7/8", eventstore.ID{Tenant: "a/%", Key: "7/8"}.String())
	parts := []string{"", "a", "/", "%", "%2F", "%25", "a/b", "/a", "%252F"}
	for _, tenant := range parts {
		for _, key := range parts {
			id := eventstore.ID{Tenant: tenant, Key: key}
			require.Equal(t, id, eventstore.ParseID(id.String()))
		}
	}
}

func TestRollbackUndoesEventsOutboxAndCommand(t *testing.T) {
	b := newBank(t)
	require.Equal(t, errOverdrawn, pgx.BeginFunc(b.ctx, b.pool, func(tx pgx.Tx) error {
		_, _, err := b.Execute(b.ctx, tx, bob, command("transfer"), deposit(5))
		require.NoError(t, err)
		_, _, err = b.Execute(b.ctx, tx, alice, command("transfer"), withdraw(5))
		return err
	}))
	require.Equal(t, "0", b.text("SELECT count(*) FROM weir_outbox"))
	a, version, err := b.Execute(b.ctx, nil, bob, command("transfer"), deposit(9))
	require.NoError(t, err)
	require.Equal(t, [2]int64{9, 1}, [2]int64{a.Balance, version})
}

func TestOutdatedSnapshotOfTransactionIsSerializationFailure(t *testing.T) {
	b := newBank(t)
	b.deposits(alice, 10)
	err := pgx.BeginTxFunc(b.ctx, b.pool, pgx.TxOptions{IsoLevel: pgx.RepeatableRead}, func(tx pgx.Tx) error {
		_, err := tx.Exec(b.ctx, "SELECT 1")
		require.NoError(t, err)
		_, _, err = b.Execute(b.ctx, nil, alice, command(1), withdraw(10))
		require.NoError(t, err)
		_, _, err = b.Execute(b.ctx, tx, alice, command(2), withdraw(10))
		return err
	})
	var server *pgconn.PgError
	require.ErrorAs(t, err, &server)
	require.Equal(t, "40001", server.Code)
	require.False(t, flow.IsPermanent(err))
}

func TestEventsAreImmutable(t *testing.T) {
	b := newBank(t)
	b.deposits(alice, 10)
	for _, sql := range []string{
		"UPDATE weir_events SET payload = ''", "DELETE FROM weir_events", "TRUNCATE weir_events", "TRUNCATE weir_aggregates, weir_events CASCADE",
		"INSERT INTO weir_events SELECT * FROM weir_events ON CONFLICT (aggregate, tenant, key, version) DO UPDATE SET payload = ''",
		"SET LOCAL session_replication_role = replica; DELETE FROM weir_events",
	} {
		_, err := b.pool.Exec(b.ctx, sql)
		require.ErrorContains(t, err, "events are immutable", sql)
	}
	a, _ := b.load(alice, latest)
	require.EqualValues(t, 10, a.Balance)
}

func TestInvalidInputLeavesTheTransactionUsable(t *testing.T) {
	b := newBank(t)
	type unregistered struct{}
	require.NoError(t, pgx.BeginFunc(b.ctx, b.pool, func(tx pgx.Tx) error {
		for _, id := range []eventstore.ID{{}, {Key: "a\x00"}, {Key: "\xff"}, {Key: strings.Repeat("k", 1025)}, {Tenant: "\xff", Key: "a"}} {
			_, err := b.Append(b.ctx, tx, id, 0, event.Meta{}, deposited{1})
			require.ErrorIs(t, err, eventstore.ErrInvalid)
			require.True(t, flow.IsPermanent(err))
			_, _, err = b.Load(b.ctx, id, latest)
			require.ErrorIs(t, err, eventstore.ErrInvalid)
		}
		for _, m := range []event.Meta{{ID: "\x00"}, {ID: strings.Repeat("c", 513)}, {Source: "\xff"}, {Correlation: "\x00"}, {Tenant: "other"}} {
			_, err := b.Append(b.ctx, tx, alice, 0, m, deposited{1})
			require.ErrorIs(t, err, eventstore.ErrInvalid)
		}
		for _, c := range []change{noted{strings.Repeat("x", 900_000)}, unregistered{}, nil} {
			_, err := b.Append(b.ctx, tx, alice, 0, command(1), deposited{1}, c)
			require.ErrorIs(t, err, eventstore.ErrInvalid)
		}
		_, err := b.Append(b.ctx, tx, alice, 0, command(1), deposited{3})
		return err
	}))
	require.Equal(t, "1", b.text("SELECT count(*) FROM weir_events"))
}

func TestLongestIdentifiersFitTheIndexes(t *testing.T) {
	b := newBank(t)
	random := func(n int) string { // incompressible
		return b.text(fmt.Sprintf("SELECT left(string_agg(md5(random()::text), ''), %d) FROM generate_series(1, 40)", n))
	}
	a := definition()
	a.Name = random(128)
	id := eventstore.ID{Tenant: random(256), Key: random(1024)}
	_, err := bankOn(t, b.pool, a).Append(b.ctx, nil, id, 0, event.Meta{ID: random(512), Source: random(512)}, deposited{1})
	require.NoError(t, err)
}

func TestEmptyEventIsNotATombstone(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t)
	store := eventstore.New(newDB(pool), eventstore.Aggregate[int, []byte]{
		Name: "clicks", Topic: "clicks", Events: serde.Bytes, Apply: func(n int, _ []byte) int { return n + 1 },
	})
	_, err := store.Append(t.Context(), nil, alice, 0, event.Meta{}, nil, []byte{})
	require.NoError(t, err)
	require.Equal(t, "2", bankOn(t, pool, definition()).text("SELECT count(*) FROM weir_outbox WHERE payload = ''"))
}

// A command that is repeated after a restore must publish its events under the same IDs, also in a later release.
func TestEventIDsAreDerivedFromTheCommand(t *testing.T) {
	b := newBank(t)
	_, err := b.Append(b.ctx, nil, eventstore.ID{Tenant: "acme", Key: "7"}, 0, command("open"), deposited{1})
	require.NoError(t, err)
	require.Equal(t, "d51824ac-4dd8-8dad-8ab9-ee5ebc423638", b.text("SELECT id FROM weir_events"))
}
