package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/postgres"
	"github.com/weirstream/weir/stream"
)

const viewsTable = "CREATE TABLE views (page text, minute timestamptz, views bigint, PRIMARY KEY (page, minute))"

type (
	record = stream.Record[string, int64]
	view   struct {
		Page   string
		Minute time.Time
		Views  int64
	}
)

func toView(r record) view { return view{r.Key, r.Time, r.Value} }

// batch is the batch size that a database sink uses on a backlog.
const batch = 5000

// views returns records with n keys in random order.
func views(n int) []record {
	records := make([]record, n)
	for i, k := range rand.Perm(n) {
		records[i] = record{Key: fmt.Sprintf("page-%08d", k), Value: int64(i), Time: time.UnixMilli(int64(k)).UTC()}
	}
	return records
}

// write measures a function that writes batches of records, and checks the table.
func (r *run) write(ctx context.Context, records []record, size int, f func(records []record) error) error {
	r.begin()
	for some := range slices.Chunk(records, size) {
		if err := f(some); err != nil {
			return err
		}
	}
	r.end(len(records))
	n := int64(len(records))
	return r.expect(ctx, "SELECT count(*), count(DISTINCT page), sum(views)::bigint FROM views", n, n, n*(n-1)/2)
}

func benchCopy(ctx context.Context, r *run) error {
	if _, err := r.pool.Exec(ctx, viewsTable); err != nil {
		return err
	}
	return r.write(ctx, views(r.rows), batch, func(records []record) error { return r.copy(ctx, records) })
}

func (r *run) copy(ctx context.Context, records []record) error {
	_, err := r.pool.CopyFrom(ctx, pgx.Identifier{"views"}, []string{"page", "minute", "views"},
		pgx.CopyFromSlice(len(records), func(i int) ([]any, error) {
			return []any{records[i].Key, records[i].Time, records[i].Value}, nil
		}))
	return err
}

func benchInsert(ctx context.Context, r *run) error {
	return r.into(ctx, postgres.Insert(postgres.New(r.pool), "views", toView), nil)
}

func benchUpsertNew(ctx context.Context, r *run) error {
	return r.into(ctx, postgres.Upsert(postgres.New(r.pool), "views", toView), nil)
}

func benchUpsertExisting(ctx context.Context, r *run) error {
	existing := views(r.rows)
	for i := range existing {
		existing[i].Value = -1
	}
	return r.into(ctx, postgres.Upsert(postgres.New(r.pool), "views", toView), existing)
}

// into loads the existing rows, then measures writes through the stream.Database interface.
func (r *run) into(ctx context.Context, db stream.Database[string, int64], existing []record) error {
	if _, err := r.pool.Exec(ctx, viewsTable); err != nil {
		return err
	}
	if err := r.copy(ctx, existing); err != nil {
		return err
	}
	if err := db.Check(ctx); err != nil {
		return err
	}
	claim, err := db.Claim(ctx, stream.Log{Topic: r.name})
	if err != nil {
		return err
	}
	var position int64
	return r.write(ctx, views(r.rows), batch, func(records []record) error {
		position += int64(len(records))
		return db.Apply(ctx, claim, records, position)
	})
}

// benchTxnPerRecord is the unbatched baseline. It writes 1% of the records.
func benchTxnPerRecord(ctx context.Context, r *run) error {
	if _, err := r.pool.Exec(ctx, viewsTable); err != nil {
		return err
	}
	return r.write(ctx, views(r.rows/100), 1, func(records []record) error {
		_, err := r.pool.Exec(ctx, `INSERT INTO views VALUES ($1, $2, $3)
			ON CONFLICT (page, minute) DO UPDATE SET views = EXCLUDED.views`, records[0].Key, records[0].Time, records[0].Value)
		return err
	})
}
