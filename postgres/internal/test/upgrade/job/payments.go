// Package job is the application whose data the fixtures hold. It must compile with every release, and must not change what it stores.
package job

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/postgres/outbox"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// Tables creates the job's own tables. They have no keys, so they show each record that is applied twice.
const Tables = "CREATE TABLE ledger (number int); CREATE TABLE statements (account text, version int, cents bigint)"

// Topics lists the topics that the job reads.
var Topics = []string{"payments", "accounts"}

// A Part is one use of the database. Write adds the events with the numbers from from to before to.
type Part struct {
	Declare func(*stream.Topology, *postgres.DB)
	Write   func(ctx context.Context, pool *pgxpool.Pool, from, to int) error
}

// Parts holds the parts that the release supports.
var Parts = []Part{{declarePayments, writePayments}}

// Topology returns the topology of all parts.
func Topology(pool *pgxpool.Pool) *stream.Topology {
	top, db := stream.New("bank"), postgres.New(pool)
	for _, p := range Parts {
		p.Declare(top, db)
	}
	return top
}

// Write calls the Write of each part.
func Write(ctx context.Context, pool *pgxpool.Pool, from, to int) error {
	for _, p := range Parts {
		if err := p.Write(ctx, pool, from, to); err != nil {
			return err
		}
	}
	return nil
}

type payment struct{ Number int32 }

func declarePayments(top *stream.Topology, db *postgres.DB) {
	top.Stream(stream.NewTopic("payments", serde.String, serde.JSON[payment]())).
		Into("ledger", postgres.Insert(db, "ledger", func(r stream.Record[string, payment]) payment { return r.Value }))
}

func writePayments(ctx context.Context, pool *pgxpool.Pool, from, to int) error {
	var events []outbox.Event
	for n := from; n < to; n++ {
		events = append(events, outbox.Event{Topic: "payments", AggregateID: fmt.Sprint(n), Payload: fmt.Appendf(nil, `{"Number":%d}`, n)})
	}
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { return outbox.Write(ctx, tx, events...) })
}
