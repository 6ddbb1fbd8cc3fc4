package postgres

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

func TestBatchedWritesMatchSingleWrites(t *testing.T) {
	type row struct {
		ID, Version int64
		Text        *string
	}
	const table = " (id bigint PRIMARY KEY, version bigint, text text, untouched int DEFAULT 0)"
	pool := pgtest.Shared(t).Pool(t, "CREATE TABLE single"+table, "CREATE TABLE batched"+table)
	ctx := context.Background()
	toRow := func(r stream.Record[int64, row]) row { return row{r.Key, r.Origin.Offset, r.Value.Text} }
	seed := tier.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	for _, opts := range [][]TableOption{nil, {Newer("version")}} {
		for range 6 {
			for _, table := range []string{"single", "batched"} {
				_, err := pool.Exec(ctx, "TRUNCATE "+table)
				require.NoError(t, err)
				_, err = pool.Exec(ctx, "INSERT INTO "+table+" SELECT n, n * 2, 'old', 1 FROM generate_series(0, 4) n")
				require.NoError(t, err)
			}
			records := make([]stream.Record[int64, row], 1+random.IntN(30))
			for i := range records {
				text := string(rune('a' + i))
				records[i] = stream.Record[int64, row]{Key: random.Int64N(6), Deleted: random.IntN(3) == 0, Value: row{Text: &text}}
				records[i].Origin.Offset = random.Int64N(10) // the version
			}
			single, batched := Upsert(New(pool), "single", toRow, opts...), Upsert(New(pool), "batched", toRow, opts...)
			for _, r := range records {
				write(t, single, r)
			}
			for rest := records; len(rest) > 0; {
				n := 1 + random.IntN(len(rest))
				write(t, batched, rest[:n]...)
				rest = rest[n:]
			}
			const all = "SELECT coalesce(jsonb_agg(to_jsonb(t) ORDER BY id), '[]') FROM "
			require.Equal(t, one[string](t, pool, all+"single t"), one[string](t, pool, all+"batched t"), "%+v", records)
		}
	}
}
