package postgres

import (
	"database/sql"
	"database/sql/driver"
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/shopspring/decimal"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type level int

func (l level) String() string { return [...]string{"sad", "happy"}[l] }

// cents has its Value method on the pointer.
type cents struct{ n int64 }

func (c *cents) Value() (driver.Value, error) { return decimal.New(c.n, -2).String(), nil }

var march = time.Date(2026, 3, 1, 0, 0, 0, 0, time.FixedZone("", 3600))

func writeCell[T any](t *testing.T, pool *pgxpool.Pool, columnType string, v T) error {
	execute(t, pool, "DROP TABLE IF EXISTS cells; CREATE TABLE cells (id int PRIMARY KEY, v "+columnType+")")
	return try(Upsert(New(pool), "cells", toCell[T]), stream.Record[int, T]{Value: v})
}

func stores[T any](t *testing.T, pool *pgxpool.Pool, columnType string, v T, want string) {
	t.Helper()
	require.NoError(t, writeCell(t, pool, columnType, v), "%T into %s", v, columnType)
	require.Equal(t, want, stored(t, pool, "cells", 0), "%T into %s", v, columnType)
}

func rejects[T any](t *testing.T, pool *pgxpool.Pool, columnType string, v T, reason string) {
	t.Helper()
	err := writeCell(t, pool, columnType, v)
	require.ErrorContains(t, err, reason, "%T into %s", v, columnType)
	require.True(t, isPermanent(err), err)
}

const customTypes = `CREATE TYPE mood AS ENUM ('sad', 'happy'); CREATE EXTENSION citext;
	CREATE DOMAIN price AS numeric(8,2); CREATE DOMAIN code AS varchar(3); CREATE DOMAIN short_code AS code`

func TestLossyConversionsAreRejected(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, customTypes)
	rejects(t, pool, "bigint", 19.99, "column v: 19.99 is not an integer")
	rejects(t, pool, "bigint", math.NaN(), "NaN is not an integer")
	rejects(t, pool, "bigint", float64(1<<63), "is not an integer")
	rejects(t, pool, "integer", float32(0.5), "0.5 is not an integer")
	rejects(t, pool, "bigint", any(19.99), "is not an integer")
	rejects(t, pool, "bigint[]", [][]float64{{1}, {19.99}}, "element 1: element 0: 19.99 is not an integer")
	rejects(t, pool, "bigint[]", pgtype.FlatArray[float64]{19.99}, "is not an integer")
	rejects(t, pool, "bigint[]", [][]int{{1, 2}, {3}}, "malformed array literal")
	rejects(t, pool, "int8range",
		pgtype.Range[float64]{Lower: 0.5, LowerType: pgtype.Inclusive, UpperType: pgtype.Unbounded, Valid: true}, "0.5 is not an integer")
	rejects(t, pool, "numeric(8,2)", "12.345", "12.345 would be rounded to the column's 2 decimal places")
	rejects(t, pool, "numeric(8,2)", "1e-3", "would be rounded")
	rejects(t, pool, "price[]", []decimal.Decimal{decimal.New(1, -3)}, "would be rounded")
	rejects(t, pool, "money", "1.234", "would be rounded")
	rejects(t, pool, "numeric", big.NewRat(1, 3), "1/3 has no exact decimal form")
	rejects(t, pool, "price", big.NewRat(1, 8), "0.125 would be rounded")
	rejects(t, pool, "bigint", big.NewRat(1, 2), "0.5 is not an integer")
	rejects(t, pool, "date", big.NewRat(1, 2), "is incompatible with field V")
	rejects(t, pool, "time", 25*time.Hour, "is not a time of day")
	rejects(t, pool, "time", -time.Hour, "is not a time of day")
	rejects(t, pool, "timetz", time.Hour, "is incompatible with field V")
	rejects(t, pool, "bigint", "42", "change the field's type to int64 and convert the value in the row function")
	rejects(t, pool, "real", 1e300, "out of range for type real")
	rejects(t, pool, "double precision", int64(1<<53+1), "would round 9007199254740993")
	rejects(t, pool, "timestamptz", time.Date(586_000, 1, 1, 0, 0, 0, 0, time.UTC), "out of range")
	rejects(t, pool, "uuid", []byte("ffffffff-ffff-ffff-ffff-ffffffffffff"), "a UUID has 16 bytes")
	rejects(t, pool, "inet", netip.MustParseAddr("fe80::1%eth0"), "cannot store the zone")
	rejects(t, pool, "short_code", "abcd", "value too long")
	rejects(t, pool, `"char"`, "ab", "value too long")
	rejects(t, pool, "mood[]", []mood{"angry"}, "invalid input value for enum")
	rejects(t, pool, "tsvector", "'open", "syntax error in tsvector")
	rejects(t, pool, "bigint", pgtype.Timestamptz{}, "is incompatible with field V")
	rejects(t, pool, "bigint[]", []struct{ A int }{}, "is incompatible with field V")
}

func TestValuesArriveUnchanged(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, customTypes)
	stores(t, pool, "date", march, "2026-03-01")
	stores(t, pool, "timetz", march, "00:00:00+01")
	stores(t, pool, "bigint", 20.0, "20")
	stores(t, pool, "numeric", float32(19.99), "19.99")
	stores(t, pool, "price", math.Nextafter(0.3, 1), "0.30")
	stores(t, pool, "price", "1.2300e1", "12.30")
	stores(t, pool, "numeric", big.NewFloat(1234567890.125), "1234567890.125")
	stores(t, pool, "numeric", *big.NewInt(7), "7")
	stores(t, pool, "price", big.NewRat(-1999, 100), "-19.99")
	stores(t, pool, "price", *big.NewRat(5, 1), "5.00")
	stores(t, pool, "price", (*big.Rat)(nil), "NULL")
	stores(t, pool, "bigint", big.NewRat(10, 2), "5")
	stores(t, pool, "price[]", []*big.Rat{big.NewRat(1, 4), nil}, "{0.25,NULL}")
	stores(t, pool, "time", 90*time.Minute+time.Microsecond, "01:30:00.000001")
	stores(t, pool, "time", pointerTo(24*time.Hour), "24:00:00")
	stores(t, pool, "time[]", []time.Duration{time.Second}, "{00:00:01}")
	stores(t, pool, "numeric", cents{1999}, "19.99")
	stores(t, pool, "numeric", (*decimal.Decimal)(nil), "NULL")
	stores(t, pool, "numeric", decimal.NullDecimal{}, "NULL")
	stores(t, pool, "price[]", []*decimal.Decimal{pointerTo(decimal.New(5, -1)), nil}, "{0.50,NULL}")
	stores(t, pool, "mood", level(1), "happy")
	stores(t, pool, "mood[]", []mood{"sad", "happy"}, "{sad,happy}")
	stores(t, pool, "mood[]", []level{1}, "{happy}")
	stores(t, pool, "mood[]", []string{}, "{}")
	stores(t, pool, "mood[]", []string(nil), "NULL")
	stores(t, pool, "mood[]", "{sad}", "{sad}")
	stores(t, pool, "mood[]", []sql.NullString{{}, {String: "sad", Valid: true}}, "{NULL,sad}")
	stores(t, pool, "mood[]", pgtype.Array[mood]{
		Elements: []mood{"sad", "happy"}, Dims: []pgtype.ArrayDimension{{Length: 2}, {Length: 1, LowerBound: 1}}, Valid: true,
	}, "[0:1][1:1]={{sad},{happy}}")
	stores(t, pool, "citext", []byte("Hi"), "Hi")
	stores(t, pool, "bytea[]", [][]byte{{1}, nil}, `{"\\x01",NULL}`)
	stores(t, pool, "jsonb[]", [][]int{{1}, {2, 3}}, `{[1],"[2, 3]"}`)
	stores(t, pool, "interval", pgtype.Interval{Months: 1, Microseconds: 1, Valid: true}, "1 mon 00:00:00.000001")
	stores(t, pool, "date", pgtype.Date{InfinityModifier: pgtype.Infinity, Valid: true}, "infinity")
	stores(t, pool, "uuid", pgtype.UUID{Bytes: [16]byte{15: 1}, Valid: true}, "00000000-0000-0000-0000-000000000001")
	stores(t, pool, "daterange", pgtype.Range[time.Time]{
		Lower: march, LowerType: pgtype.Inclusive, UpperType: pgtype.Unbounded, Valid: true,
	}, "[2026-03-01,)")
}

func TestTimeAsTextHasNoMonotonicReading(t *testing.T) {
	pool, now := pgtest.Shared(t).Pool(t), time.Now()
	want := now.Round(0).String()
	stores(t, pool, "text", now, want)
	stores(t, pool, "varchar(60)", &now, want)
	stores(t, pool, "text[]", []time.Time{now}, `{"`+want+`"}`)
}

// The manual lists these conversions, which the sink shares with a single statement through pgx.
func TestLiteralsAndStringersMatchPgx(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, "CREATE TYPE amount AS (value numeric(5,2), currency text)")
	likePgx := func(columnType string, v any, want string) {
		t.Helper()
		execute(t, pool, "TRUNCATE cells")
		_, err := pool.Exec(t.Context(), "INSERT INTO cells VALUES (0, $1) -- "+columnType, v)
		require.NoError(t, err)
		require.Equal(t, want, stored(t, pool, "cells", 0))
	}
	stores(t, pool, "bytea", `a\\b`, `\x615c62`)
	likePgx("bytea", `a\\b`, `\x615c62`)
	stores(t, pool, "amount", "(1.234,EUR)", "(1.23,EUR)")
	likePgx("amount", "(1.234,EUR)", "(1.23,EUR)")
	stores(t, pool, "text", level(1), "happy")
	likePgx("text", level(1), "happy")
	stores(t, pool, "numeric", level(1), "1")
	likePgx("numeric", level(1), "1")
}

// Values and keys pass through the sink's log topic before they become rows.
func TestZonesAndDecimalsSurviveTheLog(t *testing.T) {
	type invoice struct {
		Due    time.Time
		Booked pgtype.Date
		Net    decimal.Decimal
		Tax    pgtype.Numeric
	}
	type row struct {
		invoice
		Day time.Time
	}
	pool := pgtest.Shared(t).Pool(t, "CREATE TABLE invoices (day date PRIMARY KEY, due date, booked date, net numeric, tax numeric)")
	table := Upsert(New(pool), "invoices", func(r stream.Record[time.Time, invoice]) row { return row{r.Value, r.Key} })
	require.NoError(t, table.Check(t.Context()))
	top := stream.New("app")
	top.Stream(numbers).Map(func(n int64) invoice {
		return invoice{march, pgtype.Date{Time: march, Valid: true}, decimal.New(n, -2), pgtype.Numeric{Int: big.NewInt(n), Exp: -3, Valid: true}}
	}).SelectKey(func(v invoice) time.Time { return v.Due }).Into("invoices", table)
	d := streamtest.New(t, top)
	d.Send(numbers, "a", 1999, time.UnixMilli(0))
	d.Finish()
	require.Equal(t, "(2026-03-01,2026-03-01,2026-03-01,19.99,1.999)", one[string](t, pool, "SELECT i::text FROM invoices i"))
}

// Released versions wrote keys and values to the log without their time zones.
func TestLogRecordsOfEarlierVersionsAreApplied(t *testing.T) {
	type row struct{ Key, Value time.Time }
	pool := pgtest.Shared(t).Pool(t, "CREATE TABLE t (key timestamptz, value date)")
	top := stream.New("app")
	top.Stream(numbers).Map(func(int64) time.Time { return march }).SelectKey(func(at time.Time) time.Time { return at }).
		Into("t", Insert(New(pool), "t", func(r stream.Record[time.Time, time.Time]) row { return row{r.Key, r.Value} }))
	app := runApp(t, top)
	app.send()
	app.awaitRows(pool, "t")
	old := binary.BigEndian.AppendUint32([]byte{0xd6, 0xff}, uint32(march.Unix())) // a plain MessagePack timestamp
	require.NoError(t, app.producer.ProduceSync(t.Context(), &kgo.Record{
		Topic: "app-t-changelog", Key: old, Value: old, Headers: []kgo.RecordHeader{{Key: "e", Value: []byte{0, 0}}},
	}).FirstErr())
	app.sent++
	app.awaitRows(pool, "t")
	require.Equal(t, "2026-02-28 2026-03-01",
		one[string](t, pool, "SELECT string_agg(DISTINCT value::text, ' ') FROM t WHERE key = '2026-03-01 00:00+01'"))
}

func TestIdentityKeysAreWritten(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, "CREATE TABLE cells (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, v text)")
	type r = stream.Record[int, string]
	write(t, Insert(New(pool), "cells", toCell[string]), r{Key: 7, Value: "a"}, r{Key: 8, Value: "b"})
	write(t, Upsert(New(pool), "cells", toCell[string]), r{Key: 7, Value: "c"}, r{Key: 8, Deleted: true}, r{Key: 9, Value: "d"})
	require.Equal(t, "7c 9d", one[string](t, pool, "SELECT string_agg(id || v, ' ' ORDER BY id) FROM cells"))
}

func TestNewerAcceptsPgtypeVersions(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, "CREATE TABLE cells (id int PRIMARY KEY, v bigint)")
	type r = stream.Record[int, pgtype.Int8]
	db := Upsert(New(pool), "cells", toCell[pgtype.Int8], Newer("v"))
	write(t, db, r{Value: pgtype.Int8{Int64: 10, Valid: true}}, r{Value: pgtype.Int8{Int64: 9, Valid: true}})
	require.Equal(t, "10", stored(t, pool, "cells", 0))
}

func TestTombstoneFindsRoundedKey(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, "CREATE TABLE views (page text, minute timestamptz(0), views bigint, PRIMARY KEY (page, minute))")
	db, at := Upsert(New(pool), "views", toView), time.UnixMilli(1700)
	write(t, db, record{Key: "a", Time: at})
	write(t, db, record{Key: "a", Time: at, Deleted: true})
	require.Zero(t, one[int](t, pool, "SELECT count(*) FROM views"))
}

func TestAlteredColumnTakesEffectAtOnce(t *testing.T) {
	for _, extra := range []string{"", ", parent int REFERENCES cells"} { // both write paths
		for _, isolation := range []string{"read committed", "repeatable read"} {
			direct := pgtest.Shared(t).Pool(t, "CREATE TABLE cells (id int PRIMARY KEY, v date"+extra+")")
			config := direct.Config()
			config.ConnConfig.RuntimeParams["default_transaction_isolation"] = isolation
			db := Upsert(New(pgtest.Connect(t, config)), "cells", toCell[time.Time])
			noon := stream.Record[int, time.Time]{Value: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}
			write(t, db, noon)
			claim, err := db.Claim(t.Context(), stream.Log{})
			require.NoError(t, err)

			// The change commits while the write is already waiting for the table.
			tx := begin(t, direct, "ALTER TABLE cells ALTER v TYPE timestamptz")
			done := make(chan error, 1)
			go func() { done <- db.Apply(t.Context(), claim, []stream.Record[int, time.Time]{noon}, 0) }()
			require.Eventually(t, func() bool { return len(done) > 0 || waiters(t, direct) > 0 }, limit, time.Millisecond)
			require.NoError(t, tx.Commit(t.Context()))
			if err := <-done; hasCode(err, lockNotAvailable) { // the commit took longer than the lock timeout
				write(t, db, noon)
			} else {
				require.NoError(t, err)
			}
			require.Equal(t, fmt.Sprint(noon.Value.Unix()), one[string](t, direct, "SELECT extract(epoch FROM v)::bigint FROM cells"))
		}
	}
}

func TestRecordIsNotRejectedByOutdatedColumnType(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t, "CREATE TABLE cells (id int PRIMARY KEY, v bigint)")
	db := Upsert(New(pool), "cells", toCell[float64])
	write(t, db, stream.Record[int, float64]{Value: 19})
	execute(t, pool, "ALTER TABLE cells ALTER v TYPE numeric")
	write(t, db, stream.Record[int, float64]{Value: 19.99})
	require.Equal(t, "19.99", stored(t, pool, "cells", 0))
}
