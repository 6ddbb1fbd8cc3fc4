package outbox_test

import (
	"context"
	"log"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/weirstream/weir/postgres/outbox"
)

// The examples of docs/guides/outbox.md are compiled but not run.

func ExampleWrite() {
	var pool *pgxpool.Pool
	ctx, id, payload := context.Background(), "order-1", []byte("{}")
	err := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		var version int64
		err := tx.QueryRow(ctx, "UPDATE orders SET paid = true, version = version + 1 WHERE id = $1 RETURNING version", id).Scan(&version)
		if err != nil {
			return err
		}
		return outbox.Write(ctx, tx, outbox.Event{
			Topic: "orders", Aggregate: "order", AggregateID: id, Version: version, Type: "paid", Payload: payload,
		})
	})
	if err != nil {
		log.Fatal(err)
	}
}
