package postgres

import (
	"context"
	"database/sql"
	"encoding/json"
	"net/netip"
	"testing"
	"time"
	"uuid"

	googleuuid "github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

type mood string

type address struct{ City string }

type audit struct {
	CreatedBy string
	Ignored   func() `db:"-"`
}

type everything struct {
	audit
	ID       int64 `db:"Id"`
	Small    int
	Amount   string // numeric
	Exact    pgtype.Numeric
	Ratio    float64
	Fine     bool
	Code     string
	At       time.Time
	Day      time.Time
	Took     time.Duration
	ID1      uuid.UUID
	ID2      googleuuid.UUID
	Address  address
	Raw      json.RawMessage
	Labels   map[string]string
	Tags     []string
	Matrix   [][]int32
	Mood     mood
	Positive int32
	IP       netip.Addr
	Bytes    []byte
	None     *string
	Some     *int64
	Null     sql.NullString
	Times    []time.Time
}

const everythingTable = `
CREATE TYPE mood AS ENUM ('sad', 'happy');
CREATE DOMAIN positive AS integer CHECK (VALUE > 0);
CREATE SCHEMA "my.schema";
CREATE TABLE "my.schema"."Every ""thing""" (
	"Id" bigint PRIMARY KEY, created_by text, small smallint, amount numeric(10,2), exact numeric, ratio real, fine boolean, code varchar(5),
	at timestamptz, day date, took interval, id1 uuid, id2 uuid, address jsonb, raw json, labels jsonb, tags text[], matrix integer[],
	mood mood, positive positive, ip inet, bytes bytea, none text, "some" bigint, "null" text, times timestamptz[],
	number bigint GENERATED ALWAYS AS IDENTITY, twice bigint GENERATED ALWAYS AS (small * 2) STORED, note text NOT NULL DEFAULT 'none'
)`

func newEverything(id int64) everything {
	some := id
	at := time.Date(2026, 12, 22, 1, 2, 3, 456789000, time.UTC)
	return everything{
		ID: id, audit: audit{CreatedBy: `O'Neil "x" \ {},NULL` + "\n"}, Small: -7, Amount: "12.350", Ratio: 0.5, Fine: true, Code: "äöü€x",
		Exact: pgtype.Numeric{Int: nil, NaN: true, Valid: true}, At: at, Day: at, Took: 90 * time.Minute, ID1: uuid.Max(), ID2: googleuuid.Max,
		Address: address{`Köln', "x"`}, Raw: json.RawMessage(`[1, 2]`), Tags: []string{"a,b", `"`, "", "NULL"}, Matrix: [][]int32{{1, 2}, {3, 4}},
		Mood: "happy", Positive: 3, IP: netip.MustParseAddr("10.0.0.1"), Bytes: []byte{0, 255}, Some: &some, Times: []time.Time{at},
	}
}

func TestTypes(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, everythingTable)
	db := Upsert(New(pool), `"my.schema"."Every ""thing"""`, func(r stream.Record[int64, everything]) everything {
		return newEverything(r.Key)
	})
	write(t, db, stream.Record[int64, everything]{Key: 1}, stream.Record[int64, everything]{Key: 2})
	write(t, db, stream.Record[int64, everything]{Key: 2, Deleted: true})
	require.Equal(t, `{"Id": 1, "at": "2026-12-22T01:02:03.456789+00:00", "ip": "10.0.0.1", "day": "2026-12-22", "id1": `+
		`"ffffffff-ffff-ffff-ffff-ffffffffffff", "id2": "ffffffff-ffff-ffff-ffff-ffffffffffff", "raw": [1, 2], "code": "äöü€x", "fine": true, `+
		`"mood": "happy", "none": null, "note": "none", "null": null, "some": 1, "tags": ["a,b", "\"", "", "NULL"], "took": "01:30:00", `+
		`"bytes": "\\x00ff", "exact": "NaN", "ratio": 0.5, "small": -7, "times": ["2026-12-22T01:02:03.456789+00:00"], "twice": -14, `+
		`"amount": 12.35, "labels": null, "matrix": [[1, 2], [3, 4]], "number": 1, "address": {"City": "Köln', \"x\""}, "positive": 3, `+
		`"created_by": "O'Neil \"x\" \\ {},NULL\n"}`,
		one[string](t, pool, `SET timezone = 'UTC'; SELECT jsonb_agg(to_jsonb(t))->0 FROM "my.schema"."Every ""thing""" t`))
}

// write checks the sink, claims the log and applies records, like a newly started engine.
func write[K, V any](t testing.TB, db stream.Database[K, V], records ...stream.Record[K, V]) {
	t.Helper()
	require.NoError(t, try(db, records...))
}

func try[K, V any](db stream.Database[K, V], records ...stream.Record[K, V]) error {
	ctx := context.Background()
	if err := db.Check(ctx); err != nil {
		return err
	}
	c, err := db.Claim(ctx, stream.Log{Topic: "t", ID: "id"})
	if err != nil {
		return err
	}
	return db.Apply(ctx, c, records, c.Position+max(1, int64(len(records))))
}

// one returns the single value that a query yields.
func one[T any](t testing.TB, pool *pgxpool.Pool, query string) (value T) {
	t.Helper()
	results, err := func() ([]string, error) {
		var all []string
		err := pool.AcquireFunc(context.Background(), func(c *pgxpool.Conn) error {
			read, err := c.Conn().PgConn().Exec(context.Background(), query).ReadAll()
			for _, r := range read {
				for _, row := range r.Rows {
					all = append(all, string(row[0]))
				}
			}
			return err
		})
		return all, err
	}()
	require.NoError(t, err)
	require.Len(t, results, 1)
	if s, ok := any(&value).(*string); ok {
		*s = results[0]
	} else {
		require.NoError(t, json.Unmarshal([]byte(results[0]), &value))
	}
	return value
}
