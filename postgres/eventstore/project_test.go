package eventstore_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

func TestProjectionSkipsDuplicatesAndFillsGaps(t *testing.T) {
	b := newBank(t, balancesTable("balances"))
	b.deposits(alice, 1, 2, 4, 8, 16)
	r, c := b.outboxRecords(), b.consumer(balances("balances"))
	require.NoError(t, c.apply(r[0], r[0], r[2]))
	require.Equal(t, "alice=7/3", b.summary("balances"))
	require.NoError(t, c.apply(r[1], r[2]))
	require.Equal(t, "alice=7/3", b.summary("balances"))
	require.NoError(t, c.apply(r[4], r[3]))
	require.Equal(t, "alice=31/5", b.summary("balances"))
	require.Equal(t, map[string]int{"applied": 4, "filled": 1, "duplicate": 3}, b.counts("balances"))
}

func TestGapLongerThanOnePageIsFilled(t *testing.T) {
	b := newBank(t, balancesTable("live"), balancesTable("rebuilt"))
	for _, id := range []eventstore.ID{alice, bob} {
		_, err := b.Append(b.ctx, nil, id, 0, event.Meta{}, slices.Repeat([]change{deposited{1}}, 300)...)
		require.NoError(t, err)
	}
	r := b.outboxRecords()
	require.NoError(t, b.consumer(balances("live")).apply(r[599], r[299]))
	require.NoError(t, b.Rebuild(b.ctx, balances("rebuilt")))
	require.Equal(t, "alice=300/300 bob=300/300", b.summary("live"))
	require.Equal(t, b.summary("live"), b.summary("rebuilt"))
}

func TestForeignRecordsAreRejected(t *testing.T) {
	b := newBank(t, balancesTable("balances"))
	b.deposits(alice, 1)
	good, c := b.outboxRecords()[0], b.consumer(balances("balances"))
	for _, bad := range []struct{ header, value, want string }{
		{"event-id", "", "no event-id"}, {"event-id", "other", "but the stored event has"}, {"aggregate", "loan", "filter the stream"},
		{"aggregate-version", "x", "not a 64-bit integer"}, {"aggregate-version", "0", "less than 1"},
		{"aggregate-version", "9223372036854775807", "event 2 is not in table"}, {"aggregate-id", "nobody", "event 1 is not in table"},
		{"aggregate-id", "", "key is empty"}, {"tenant", "\x00", "NUL"},
	} {
		err := c.apply(good, record{Headers: good.Headers.With(bad.header, []byte(bad.value))})
		require.ErrorContains(t, err, bad.want)
		require.True(t, flow.IsPermanent(err), err)
	}
	require.Equal(t, "0", b.text("SELECT count(*) FROM weir_projections"))
	require.NoError(t, c.apply(good))
	require.Equal(t, map[string]int{"applied": 1}, b.counts("balances"))
}

// failing returns a balances projection that calls f instead for a deposit of 13.
func failing(f func(context.Context, pgx.Tx) error) eventstore.Projection[change] {
	p := balances("balances")
	return eventstore.Projection[change]{Name: p.Name, Apply: func(ctx context.Context, tx pgx.Tx, m event.Meta, c change) error {
		if amount(c) == 13 {
			return f(ctx, tx)
		}
		return p.Apply(ctx, tx, m, c)
	}}
}

func statement(sql string) func(context.Context, pgx.Tx) error {
	return func(ctx context.Context, tx pgx.Tx) error { _, err := tx.Exec(ctx, sql); return err }
}

func TestRejectedEventStopsOnlyItsAggregate(t *testing.T) {
	for name, fail := range map[string]func(context.Context, pgx.Tx) error{
		"permanent": func(context.Context, pgx.Tx) error { return stream.Permanent(errors.New("unlucky")) },
		"panic":     func(context.Context, pgx.Tx) error { panic("unlucky") },
		"server":    statement("SELECT 1 / 0"),
		"no rows":   func(ctx context.Context, tx pgx.Tx) error { return tx.QueryRow(ctx, "SELECT WHERE false").Scan() },
		"null":      func(ctx context.Context, tx pgx.Tx) error { return tx.QueryRow(ctx, "SELECT null::int").Scan(new(int)) },
		"argument": func(ctx context.Context, tx pgx.Tx) error {
			_, err := tx.Exec(ctx, "SELECT $1::int2", 1<<20)
			return err
		},
		"plain":     func(context.Context, pgx.Tx) error { return errors.New("unlucky") },
		"truncated": func(context.Context, pgx.Tx) error { return io.ErrUnexpectedEOF },
		"URL":       func(context.Context, pgx.Tx) error { _, err := url.ParseRequestURI(":"); return err },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBank(t, balancesTable("balances"))
			b.deposits(alice, 1, 2, 13, 4)
			b.deposits(bob, 5)
			b.deposits(eventstore.ID{Key: "aaron"}, 6)
			r, c := b.outboxRecords(), b.consumer(failing(fail))
			require.True(t, flow.IsPermanent(c.apply(r[2])))
			require.True(t, flow.IsPermanent(c.apply(r[3])))

			err := b.Rebuild(b.ctx, failing(fail))
			require.ErrorContains(t, err, "all aggregates but 1 are up to date")
			require.ErrorContains(t, err, `aggregate "alice", version 3`)
			require.Equal(t, "aaron=6/1 alice=3/2 bob=5/1", b.summary("balances"))

			require.NoError(t, b.Rebuild(b.ctx, balances("balances")))
			require.Equal(t, "aaron=6/1 alice=20/4 bob=5/1", b.summary("balances"))
			require.Equal(t, map[string]int{"rebuilt": 6}, b.counts("balances"))
		})
	}
}

func TestFaultyProjectionRejectsNoEvent(t *testing.T) {
	b := newBank(t, balancesTable("balances"))
	b.deposits(alice, 1, 13)
	r := b.outboxRecords()
	for want, fail := range map[string]func(context.Context, pgx.Tx) error{
		"does not exist":  statement("DELETE FROM missing"),
		"must not commit": func(ctx context.Context, tx pgx.Tx) error { return tx.Commit(ctx) },
		"returned nil":    func(ctx context.Context, tx pgx.Tx) error { _, _ = tx.Exec(ctx, "SELECT 1 / 0"); return nil },
	} {
		for _, err := range []error{b.consumer(failing(fail)).apply(r...), b.Rebuild(b.ctx, failing(fail))} {
			require.ErrorContains(t, err, want)
			require.False(t, flow.IsPermanent(err))
		}
	}
	require.Empty(t, b.summary("balances"))
}

func TestOutageRejectsNoEvent(t *testing.T) {
	b := newBank(t, balancesTable("balances"))
	b.deposits(alice, 13)
	r := b.outboxRecords()
	for name, fail := range map[string]func(context.Context, pgx.Tx) error{
		"temporary": func(context.Context, pgx.Tx) error { return stream.Temporary(pgx.ErrNoRows) },
		"timeout":   func(context.Context, pgx.Tx) error { return context.DeadlineExceeded },
		"network":   func(context.Context, pgx.Tx) error { return &net.OpError{Op: "read", Err: io.EOF} },
		"deadlock":  statement("DO $$ BEGIN RAISE deadlock_detected; END $$"),
		"lost connection": func(ctx context.Context, tx pgx.Tx) error {
			return errors.New(statement("SELECT pg_terminate_backend(pg_backend_pid())")(ctx, tx).Error())
		},
	} {
		err := b.consumer(failing(fail)).apply(r...)
		require.Error(t, err, name)
		require.False(t, flow.IsPermanent(err), name)
	}
}

func TestRebuildRetriesTransientErrors(t *testing.T) {
	b := newBank(t, balancesTable("balances"))
	b.deposits(alice, 1, 13, 2)
	faults := []func(context.Context, pgx.Tx) error{
		statement("SELECT pg_terminate_backend(pg_backend_pid())"), statement("DO $$ BEGIN RAISE deadlock_detected; END $$"),
		func(context.Context, pgx.Tx) error { return stream.Temporary(errors.New("unavailable")) },
		statement("UPDATE balances SET balance = balance + 13, events = events + 1"),
	}
	require.NoError(t, b.Rebuild(b.ctx, failing(func(ctx context.Context, tx pgx.Tx) error {
		f := faults[0]
		faults = faults[min(1, len(faults)-1):]
		return f(ctx, tx)
	})))
	require.Equal(t, "alice=16/3", b.summary("balances"))
}

func TestInterruptedRebuildResumes(t *testing.T) {
	b := newBank(t, balancesTable("balances"))
	_, err := b.Append(b.ctx, nil, alice, 0, event.Meta{}, append(slices.Repeat([]change{deposited{1}}, 300), deposited{13})...)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(b.ctx)
	require.ErrorIs(t, b.Rebuild(ctx, failing(func(context.Context, pgx.Tx) error { cancel(); return nil })), context.Canceled)
	require.Equal(t, "alice=256/256", b.summary("balances"))
	require.NoError(t, b.Rebuild(b.ctx, balances("balances")))
	require.Equal(t, "alice=313/301", b.summary("balances"))
}

// writeRandomly runs n commands on random aggregates.
func writeRandomly(b *bank, random *rand.Rand, ids []eventstore.ID, n int) {
	for range n {
		b.deposits(ids[random.IntN(len(ids))], random.Int64N(1000))
	}
}

// distort drops a fifth of the records, doubles another fifth, and delivers some of those copies late.
func distort(random *rand.Rand, records []record) (out []record) {
	for i, r := range records {
		switch random.IntN(10) {
		case 0, 1:
		case 2:
			out = append(out, r, r)
		case 3:
			out = append(out, r, records[random.IntN(i+1)])
		default:
			out = append(out, r)
		}
	}
	return out
}

//weir:race
func TestRebuildsRacingTheLiveConsumerEqualAReplay(t *testing.T) {
	aggregates, events := 80, 400
	if tier.Thorough() {
		aggregates, events = 1000, 20_000
	}
	b := newBank(t, balancesTable("raced"), balancesTable("replayed"))
	random, p := rand.New(rand.NewPCG(3, 4)), balances("raced")
	var ids []eventstore.ID
	for i := range aggregates {
		ids = append(ids, eventstore.ID{Tenant: []string{"", "Z", "a", "é"}[i%4], Key: fmt.Sprint(i / 4)})
	}
	writeRandomly(b, random, ids, events/2)
	b.outboxRecords() // never published
	writeRandomly(b, random, ids, events/2)

	// The rebuilds start while the consumer holds its first locks, and new events arrive throughout.
	var rebuilds sync.WaitGroup
	defer rebuilds.Wait()
	start := sync.OnceFunc(func() {
		for range 2 {
			rebuilds.Go(func() { assert.NoError(t, b.Rebuild(b.ctx, p)) })
		}
	})
	c := b.consumer(eventstore.Projection[change]{Name: p.Name, Apply: func(ctx context.Context, tx pgx.Tx, m event.Meta, c change) error {
		start()
		return p.Apply(ctx, tx, m, c)
	}})
	deliver := func(batch []record) {
		for err := c.apply(batch...); err != nil; err = c.apply(batch...) { // a lock may time out on a loaded machine
			require.ErrorContains(t, err, "blocked by a lock")
		}
	}
	for batch := range slices.Chunk(distort(random, b.outboxRecords()), 8) {
		deliver(batch)
		writeRandomly(b, random, ids, 2)
		deliver(b.outboxRecords())
	}
	rebuilds.Wait()

	require.NoError(t, b.Rebuild(b.ctx, balances("replayed")))
	dump := "SELECT string_agg(b::text, ' ' ORDER BY tenant, key) FROM %s b"
	require.Equal(t, b.text(fmt.Sprintf(dump, "replayed")), b.text(fmt.Sprintf(dump, "raced")))
	for _, id := range ids {
		var got account
		var applied int64
		require.NoError(t, b.pool.QueryRow(b.ctx, `SELECT coalesce(max(balance), 0), coalesce(max(checksum), 0), coalesce(max(events), 0)
			FROM raced WHERE tenant = $1 AND key = $2`, id.Tenant, id.Key).Scan(&got.Balance, &got.Checksum, &applied))
		want, version := b.load(id, latest)
		require.Equal(t, want, got, id)
		require.Equal(t, version, applied, id)
	}
	n := b.counts("raced")
	t.Log(n)
	require.Equal(t, b.text("SELECT count(*) FROM weir_events"), fmt.Sprint(n["applied"]+n["filled"]+n["rebuilt"]))
}

//weir:race
func TestAwaitReturnsOnceTheVersionIsApplied(t *testing.T) {
	b := newBank(t, balancesTable("balances"))
	require.NoError(t, b.Await(b.ctx, "balances", alice, 0))
	b.deposits(alice, 1, 2)
	r, c := b.outboxRecords(), b.consumer(balances("balances"))
	seen := make(chan string, 1)
	go func() {
		var balance string
		assert.NoError(t, b.Await(b.ctx, "balances", alice, 2))
		assert.NoError(t, b.pool.QueryRow(b.ctx, "SELECT balance::text FROM balances").Scan(&balance))
		seen <- balance
	}()
	require.NoError(t, c.apply(r[0]))
	require.NoError(t, b.Await(b.ctx, "balances", alice, 1))
	for projection, id := range map[string]eventstore.ID{"other": alice, "balances": {Tenant: "other", Key: alice.Key}} {
		ctx, cancel := context.WithTimeout(b.ctx, limit/5000)
		require.ErrorIs(t, b.Await(ctx, projection, id, 1), context.DeadlineExceeded)
		cancel()
	}
	require.NoError(t, c.apply(r[1]))
	require.Equal(t, "3", <-seen)
}

func TestStoreWorksInEveryQueryModeAndThroughPgBouncer(t *testing.T) {
	server := pgtest.Shared(t)
	bouncer := server.Bouncer(t)
	id := eventstore.ID{Tenant: "NULL", Key: `it's "ü" \x00 {a,b} $1`}
	run := func(writer, b *bank) {
		for range 2 {
			for i := range 6 {
				_, _, err := writer.Execute(b.ctx, nil, id, command(fmt.Sprint(id, i)), deposit(1))
				require.NoError(b.t, err)
			}
		}
		a, _ := b.load(id, latest)
		require.EqualValues(b.t, 6, a.Balance)
		require.NoError(b.t, b.consumer(balances("balances")).apply(b.outboxRecords()[2]))
		require.NoError(b.t, b.Rebuild(b.ctx, balances("balances")))
		require.NoError(b.t, b.Await(b.ctx, "balances", id, 6))
		require.Equal(b.t, id.Key+"=6/6", b.summary("balances"))
	}
	for _, mode := range pgtest.QueryExecModes {
		t.Run(mode.String(), func(t *testing.T) {
			b := bankOn(t, pgtest.InMode(t, server.Pool(t, balancesTable("balances")), mode), withSnapshots(new(int)))
			run(b, b)
		})
		t.Run(mode.String()+" through PgBouncer", func(t *testing.T) {
			direct := server.Pool(t, balancesTable("balances"))
			b := bankOn(t, bouncer.Pool(t, direct, mode), withSnapshots(new(int)))
			writer := b
			if mode == pgx.QueryExecModeCacheStatement { // before PgBouncer 1.21, no statement of the application works in this mode
				writer = bankOn(t, direct, withSnapshots(new(int)))
			}
			run(writer, b)
		})
	}
}
