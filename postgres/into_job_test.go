package postgres

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// With INTO_DATABASE set, the test binary runs the addition job, so that tests can kill it.
func TestMain(m *testing.M) {
	if url := os.Getenv("INTO_DATABASE"); url != "" {
		pool, err := pgxpool.New(context.Background(), url)
		if err != nil {
			panic(err)
		}
		stream.Main(func() *stream.Topology { return addition(pool) })
		return
	}
	os.Exit(m.Run())
}

var additionTables = []string{
	"CREATE TABLE sums (key text PRIMARY KEY, n bigint NOT NULL)",
	"CREATE TABLE windows (key bigint, start timestamptz, n bigint)", // no key, so that duplicates are visible
}

var numbers = stream.NewTopic("numbers", serde.String, serde.Int64)

type windowed struct {
	Key   int64
	Start time.Time
	N     int64
}

// addition sums numbers in the database, which exposes duplicates and losses, and also counts them per window.
func addition(pool *pgxpool.Pool) *stream.Topology {
	top := stream.New("addition")
	db := New(pool)
	in := top.Stream(numbers, stream.Watermarks(watermark.Bounded(0).Idle(time.Minute)))
	in.Into("sums", Batch(db, add), stream.KeepLog(time.Hour))
	in.GroupBy("by-digit", func(n int64) int64 { return n % 10 }).
		Windowed(window.Tumbling(time.Second)).Count("counts").Final().
		Into("windows", Insert(db, "windows", func(r stream.Record[int64, int64]) windowed {
			return windowed{r.Key, r.Window.Start(), r.Value}
		}), stream.KeepLog(time.Hour))
	return top
}

func add(ctx context.Context, tx pgx.Tx, records records) error {
	sums := map[string]int64{}
	for _, r := range records {
		sums[r.Key] += r.Value
	}
	var keys []string
	var values []int64
	for key, n := range sums {
		keys, values = append(keys, key), append(values, n)
	}
	_, err := tx.Exec(ctx, `INSERT INTO sums SELECT * FROM unnest($1::text[], $2::bigint[]) r(key, n) ORDER BY key
		ON CONFLICT (key) DO UPDATE SET n = sums.n + EXCLUDED.n`, keys, values)
	return err
}
