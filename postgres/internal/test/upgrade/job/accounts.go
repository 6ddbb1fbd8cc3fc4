package job

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/weirstream/weir/event"
	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/eventstore"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The event store is in a file of its own, which a release without one omits.
func init() { Parts = append(Parts, Part{declareAccounts, writeDeposits}) }

// An Event is an event of an account.
type Event interface{ cents() int64 }

type deposited struct{ Cents int64 }

func (d deposited) cents() int64 { return d.Cents }

var events = event.Union(map[string]Event{"deposited": deposited{}})

// An Account is the state of an aggregate.
type Account struct{ Balance int64 }

// The aggregates. The snapshots of Bob have their own serde, and therefore a fingerprint.
var (
	Alice = eventstore.ID{Tenant: "acme", Key: "alice"}
	Bob   = eventstore.ID{Key: "bob"}
)

// Store returns the store of an aggregate. It counts the events that it applies in *applied.
func Store(db *postgres.DB, id eventstore.ID, applied *int) *eventstore.Store[Account, Event] {
	a := eventstore.Aggregate[Account, Event]{
		Name: "account", Topic: "accounts", Events: events, SnapshotEvery: 8,
		Apply: func(a Account, e Event) Account {
			*applied++
			return Account{a.Balance + e.cents()}
		},
	}
	if id == Bob {
		a.Snapshots = serde.JSON[Account]()
	}
	return eventstore.New(db, a)
}

func declareAccounts(top *stream.Topology, db *postgres.DB) {
	store := Store(db, Alice, new(int))
	top.Use(events)
	top.Stream(store.Topic()).Into("statements", store.Project(eventstore.Projection[Event]{
		Name: "statements",
		Apply: func(ctx context.Context, tx pgx.Tx, m event.Meta, e Event) error {
			_, err := tx.Exec(ctx, "INSERT INTO statements VALUES ($1, $2, $3)", m.AggregateID, m.Version, e.cents())
			return err
		},
	}))
}

func writeDeposits(ctx context.Context, pool *pgxpool.Pool, from, to int) error {
	for _, id := range []eventstore.ID{Alice, Bob} {
		store := Store(postgres.New(pool), id, new(int))
		for n := from; n < to; n++ {
			if _, err := store.Append(ctx, nil, id, int64(n), event.Meta{}, deposited{int64(n)}); err != nil {
				return err
			}
		}
	}
	return nil
}
