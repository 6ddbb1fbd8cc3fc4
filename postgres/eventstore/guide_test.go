package eventstore_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/stream"
)

type AccountEvent interface{ cents() int64 }

type Deposited struct{ Cents int64 }
type Withdrawn struct{ Cents int64 }

func (e Deposited) cents() int64 { return e.Cents }
func (e Withdrawn) cents() int64 { return -e.Cents }

type Account struct{ Balance int64 }

var accountEvents = event.Union(map[string]AccountEvent{"deposited": Deposited{}, "withdrawn": Withdrawn{}})

func TestGuideExamplesWork(t *testing.T) {
	addrs := kafkatest.Fake(t, kfake.SeedTopics(1, "accounts")).ListenAddrs()
	b := newBank(t, outbox.Schema, "CREATE TABLE balances_v1 (tenant text, account text, cents bigint, PRIMARY KEY (tenant, account))")
	ctx, db, top, requestID := b.ctx, newDB(b.pool), stream.New("bank"), "r1"

	accounts := eventstore.New(db, eventstore.Aggregate[Account, AccountEvent]{
		Name: "account", Topic: "accounts", Events: accountEvents,
		Apply: func(a Account, e AccountEvent) Account { return Account{a.Balance + e.cents()} },
	})

	balances := eventstore.Projection[AccountEvent]{
		Name: "balances_v1",
		Apply: func(ctx context.Context, tx pgx.Tx, m event.Meta, e AccountEvent) error {
			_, err := tx.Exec(ctx, `INSERT INTO balances_v1 AS b (tenant, account, cents) VALUES ($1, $2, $3)
				ON CONFLICT (tenant, account) DO UPDATE SET cents = b.cents + $3`, m.Tenant, m.AggregateID, e.cents())
			return err
		},
	}
	top.Use(accountEvents)
	top.Stream(accounts.Topic()).Into("balances-v1", accounts.Project(balances))

	runApp(t, top, addrs, nil)
	background(t, func(ctx context.Context) error {
		return outbox.Relay(ctx, stream.Config{Brokers: addrs}, outbox.Table(b.pool))
	})
	_, err := accounts.Append(ctx, nil, eventstore.ID{Tenant: "acme", Key: "alice"}, 0, event.Meta{}, Deposited{800})
	require.NoError(t, err)

	id := eventstore.ID{Tenant: "acme", Key: "alice"}
	account, version, err := accounts.Execute(ctx, nil, id, event.Meta{ID: requestID}, func(a Account) ([]AccountEvent, error) {
		if a.Balance < 500 {
			return nil, errors.New("insufficient funds")
		}
		return []AccountEvent{Withdrawn{Cents: 500}}, nil
	})

	require.NoError(t, err)
	require.Equal(t, Account{300}, account)
	timeout := limit

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = accounts.Await(ctx, "balances_v1", id, version)

	require.NoError(t, err)
	require.Equal(t, "300", b.text("SELECT cents FROM balances_v1"))
	account, _, err = accounts.Load(ctx, id, time.Time{})
	require.NoError(t, err)
	require.Equal(t, Account{300}, account)

	err = accounts.History(ctx, id, 0, func(m event.Meta, e AccountEvent) error {
		fmt.Println(m.Version, m.Time, m.Type, m.Causation, e)
		return nil
	})
	require.NoError(t, err)

	guide, err := os.ReadFile("../../docs/integrations/event-sourcing.md")
	require.NoError(t, err)
	reset := regexp.MustCompile("(?s)```sql\n(BEGIN;.*?)```").FindSubmatch(guide)
	require.NotNil(t, reset)
	b.exec("UPDATE balances_v1 SET cents = -1;")
	b.exec(string(reset[1]))
	require.NoError(t, accounts.Rebuild(ctx, balances))
	require.Equal(t, "300", b.text("SELECT cents FROM balances_v1"))
}
