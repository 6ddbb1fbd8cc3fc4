package eventstore_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

const limit = 3 * time.Minute // of each wait; allows for a loaded machine

type (
	change    interface{}
	deposited struct{ Cents int64 }
	withdrawn struct{ Cents int64 }
	noted     struct{ Text string }

	// account has a checksum that depends on the order of all events.
	account struct{ Balance, Checksum int64 }

	accounts = eventstore.Store[account, change]
	record   = stream.Record[string, change]
)

var (
	cases        = map[string]change{"deposited": deposited{}, "withdrawn": withdrawn{}, "noted": noted{}}
	changes      = event.Union(cases)
	errOverdrawn = errors.New("overdrawn")
	alice, bob   = eventstore.ID{Key: "alice"}, eventstore.ID{Key: "bob"}
	latest       time.Time
)

func amount(c change) int64 {
	switch c := c.(type) {
	case deposited:
		return c.Cents
	case withdrawn:
		return -c.Cents
	}
	return 0
}

func applyChange(a account, c change) account {
	return account{a.Balance + amount(c), (a.Checksum*31 + amount(c)) % 1000003}
}

func definition() eventstore.Aggregate[account, change] {
	return eventstore.Aggregate[account, change]{Name: "account", Topic: "accounts", Events: changes, Apply: applyChange}
}

func deposit(cents int64) func(account) ([]change, error) {
	return func(account) ([]change, error) { return []change{deposited{cents}}, nil }
}

func withdraw(cents int64) func(account) ([]change, error) {
	return func(a account) ([]change, error) {
		if a.Balance < cents {
			return nil, errOverdrawn
		}
		return []change{withdrawn{cents}}, nil
	}
}

func command(id any) event.Meta { return event.Meta{ID: fmt.Sprint(id)} }

func newDB(pool *pgxpool.Pool, opts ...postgres.Option) *postgres.DB {
	return postgres.New(pool, append(opts, postgres.IdleTimeout(limit))...)
}

// bank is a store in an empty database.
type bank struct {
	*accounts
	t    *testing.T
	ctx  context.Context
	pool *pgxpool.Pool
}

func newBank(t *testing.T, statements ...string) *bank {
	return bankOn(t, pgtest.Shared(t).Pool(t, statements...), definition())
}

func bankOn(t *testing.T, pool *pgxpool.Pool, a eventstore.Aggregate[account, change], opts ...postgres.Option) *bank {
	ctx, cancel := context.WithTimeout(t.Context(), 2*limit)
	t.Cleanup(cancel)
	return &bank{eventstore.New(newDB(pool, opts...), a), t, ctx, pool}
}

func (b *bank) exec(sql string, args ...any) {
	b.t.Helper()
	_, err := b.pool.Exec(b.ctx, sql, args...)
	require.NoError(b.t, err)
}

// text returns the single value of a query as text.
func (b *bank) text(query string) (s string) {
	b.t.Helper()
	require.NoError(b.t, b.pool.QueryRow(b.ctx, "SELECT coalesce(("+query+")::text, '')", pgx.QueryExecModeExec).Scan(&s))
	return s
}

// deposits runs one command for each amount.
func (b *bank) deposits(id eventstore.ID, amounts ...int64) {
	b.t.Helper()
	for _, cents := range amounts {
		_, _, err := b.Execute(b.ctx, nil, id, event.Meta{}, deposit(cents))
		require.NoError(b.t, err)
	}
}

func (b *bank) load(id eventstore.ID, asOf time.Time) (account, int64) {
	b.t.Helper()
	a, version, err := b.Load(b.ctx, id, asOf)
	require.NoError(b.t, err)
	return a, version
}

// outboxRecords removes the events from the outbox, and returns them with the headers that the relay would give them.
func (b *bank) outboxRecords() []record {
	b.t.Helper()
	rows, err := b.pool.Query(b.ctx, `WITH d AS (DELETE FROM weir_outbox RETURNING *)
		SELECT id::text, tenant, aggregate, version, aggregate_id, header_keys, header_values FROM d ORDER BY seq`, pgx.QueryExecModeExec)
	require.NoError(b.t, err)
	records, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (r record, err error) {
		var m event.Meta
		var keys []string
		var values [][]byte
		err = row.Scan(&m.ID, &m.Tenant, &m.Aggregate, &m.Version, &r.Key, &keys, &values)
		r.Headers = m.Headers()
		for i := range keys {
			r.Headers = r.Headers.With(keys[i], values[i])
		}
		return r, err
	})
	require.NoError(b.t, err)
	return records
}

// counts returns the values of weir_projection_events_total for a projection, by result.
func (b *bank) counts(projection string) map[string]int {
	registry := prometheus.NewPedanticRegistry()
	require.NoError(b.t, registry.Register(b.Metrics()))
	families, err := registry.Gather()
	require.NoError(b.t, err)
	counts := map[string]int{}
	for _, m := range families[0].Metric {
		if n := int(m.Counter.GetValue()); m.Label[1].GetValue() == projection && n > 0 {
			counts[m.Label[2].GetValue()] = n
		}
	}
	return counts
}

func balancesTable(name string) string {
	return "CREATE TABLE " + name + " (tenant text, key text, balance bigint, checksum bigint, events bigint, PRIMARY KEY (tenant, key))"
}

// balances is a projection that is neither idempotent nor independent of order.
func balances(table string) eventstore.Projection[change] {
	return eventstore.Projection[change]{Name: table, Apply: func(ctx context.Context, tx pgx.Tx, m event.Meta, c change) error {
		_, err := tx.Exec(ctx, "INSERT INTO "+table+` AS b VALUES ($1, $2, $3, $3::bigint % 1000003, 1) ON CONFLICT (tenant, key)
			DO UPDATE SET balance = b.balance + $3, checksum = (b.checksum * 31 + $3) % 1000003, events = b.events + 1`,
			pgx.QueryExecModeExec, m.Tenant, m.AggregateID, amount(c))
		return err
	}}
}

// summary lists each row of a balances table as key=balance/events.
func (b *bank) summary(table string) string {
	return b.text("SELECT string_agg(format('%s=%s/%s', key, balance, events), ' ' ORDER BY key) FROM " + table)
}

// consumer writes to a projection's sink as the engine does.
type consumer struct {
	ctx   context.Context
	sink  stream.Database[string, change]
	claim stream.Claim
}

func (b *bank) consumer(p eventstore.Projection[change]) *consumer {
	b.t.Helper()
	c := &consumer{ctx: b.ctx, sink: b.Project(p)}
	require.NoError(b.t, c.sink.Check(b.ctx))
	var err error
	c.claim, err = c.sink.Claim(b.ctx, stream.Log{Topic: p.Name, ID: "1"})
	require.NoError(b.t, err)
	return c
}

func (c *consumer) apply(records ...record) error {
	position := c.claim.Position + int64(len(records))
	err := c.sink.Apply(c.ctx, c.claim, records, position)
	if err == nil {
		c.claim.Position = position
	}
	return err
}
