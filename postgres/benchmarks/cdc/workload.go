package main

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// A transaction inserts 70 orders, updates 20 and deletes 10.
const changesPerTransaction = 100

const schema = `
CREATE TABLE orders (id bigint PRIMARY KEY, customer text, status text, amount numeric(12, 2), quantity int, note text,
	updated_at timestamptz);
ALTER TABLE orders REPLICA IDENTITY FULL;
CREATE PUBLICATION pub FOR TABLE orders;
CREATE PROCEDURE write(first bigint, last bigint) LANGUAGE plpgsql AS $$
BEGIN
	FOR t IN first .. last LOOP
		INSERT INTO orders SELECT g, 'customer-' || g % 10007, 'placed', g % 99991 / 100.0, g % 9 + 1, md5(g::text) || md5((-g)::text),
			clock_timestamp() FROM generate_series(70 * t::bigint, 70 * t::bigint + 69) g;
		UPDATE orders SET status = 'paid', updated_at = clock_timestamp() WHERE id = ANY (ARRAY(SELECT generate_series(70 * t, 70 * t + 19)));
		DELETE FROM orders WHERE id = ANY (ARRAY(SELECT generate_series(70 * t + 15, 70 * t + 24)));
		COMMIT;
	END LOOP;
END $$`

// order is a row. All readers' JSON forms decode into it.
type order struct {
	ID        int64
	Customer  string
	Status    string
	Amount    json.Number
	Quantity  int
	Note      string
	UpdatedAt time.Time `json:"updated_at"`
}

func (r *run) createDatabase(ctx context.Context) error {
	admin, err := pgx.Connect(ctx, r.dsn("postgres"))
	if err != nil {
		return err
	}
	defer admin.Close(ctx)
	if _, err := admin.Exec(ctx, "CREATE DATABASE "+r.name); err != nil {
		return err
	}
	if r.conn, err = pgx.Connect(ctx, r.dsn(r.name)); err != nil {
		return err
	}
	r.cleanup = append(r.cleanup, func() { _ = r.conn.Close(context.Background()) })
	_, err = r.conn.Exec(ctx, schema+"; SET enable_seqscan = off")
	return err
}

func (r *run) write(ctx context.Context, from, to int) error {
	if _, err := r.conn.Exec(ctx, fmt.Sprintf("CALL write(%d, %d)", from, to-1)); err != nil {
		return err
	}
	_, err := r.conn.Exec(ctx, "CHECKPOINT") // also flushes the log, which the procedure's commits may not have done
	return err
}

// verify checks that the output has each change once and reproduces the table.
func (r *run) verify(ctx context.Context, out output, changes int) error {
	got, n, err := out.replay()
	if err != nil {
		return fmt.Errorf("wrong result: %w", err)
	}
	if n != changes {
		return fmt.Errorf("wrong result: %d records for %d changes", n, changes)
	}
	var o order
	rows, _ := r.conn.Query(ctx, "SELECT id, customer, status, amount::text, quantity, note, updated_at FROM orders")
	fields := []any{&o.ID, &o.Customer, &o.Status, (*string)(&o.Amount), &o.Quantity, &o.Note, &o.UpdatedAt}
	_, err = pgx.ForEachRow(rows, fields, func() error {
		captured := got[o.ID]
		if o.UpdatedAt, captured.UpdatedAt = o.UpdatedAt.UTC(), captured.UpdatedAt.UTC(); captured != o {
			return fmt.Errorf("wrong result: captured %+v instead of %+v", captured, o)
		}
		delete(got, o.ID)
		return nil
	})
	if err == nil && len(got) > 0 {
		return fmt.Errorf("wrong result: %d deleted rows remain", len(got))
	}
	return err
}
