package postgres

import (
	"database/sql"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/shopspring/decimal"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/postgres/internal/pgtest"
	"github.com/weirstream/weir/stream"
)

// applyIsolating applies records like the engine: it bisects rejected batches. It returns the error of each record.
func applyIsolating[K, V any](t *testing.T, db stream.Database[K, V], records []stream.Record[K, V]) []error {
	t.Helper()
	claim, err := db.Claim(t.Context(), stream.Log{Topic: "t", ID: "id"})
	require.NoError(t, err)
	errs := make([]error, len(records))
	var apply func(from, to int)
	apply = func(from, to int) {
		err := db.Apply(t.Context(), claim, records[from:to], claim.Position+int64(to))
		switch {
		case err == nil:
		case !isPermanent(err):
			require.NoError(t, err, "the error is not attributed to a record")
		case to-from == 1:
			errs[from] = err
		default:
			apply(from, (from+to)/2)
			apply((from+to)/2, to)
		}
	}
	apply(0, len(records))
	return errs
}

func execute(t testing.TB, pool *pgxpool.Pool, statements ...string) {
	t.Helper()
	for _, sql := range statements {
		_, err := pool.Exec(t.Context(), sql)
		require.NoError(t, err, sql)
	}
}

type cell[T any] struct {
	ID int
	V  T
}

func toCell[T any](r stream.Record[int, T]) cell[T] { return cell[T]{r.Key, r.Value} }

// A fieldKind compares random values of one Go type in a column of the given type.
type fieldKind func(t *testing.T, pool *pgxpool.Pool, random *rand.Rand, columnType string)

// kind returns the fieldKind of T. generate returns a value and, for numbers and strings that must not change, its text.
func kind[T any](generate func(*rand.Rand) (value T, exact string)) fieldKind {
	return func(t *testing.T, pool *pgxpool.Pool, random *rand.Rand, columnType string) {
		execute(t, pool, fmt.Sprintf("DROP TABLE IF EXISTS sunk, single; CREATE TABLE sunk (id int PRIMARY KEY, v %s); "+
			"CREATE TABLE single (LIKE sunk)", columnType))
		if random.IntN(3) == 0 { // a self-reference selects the sequential write path
			execute(t, pool, "ALTER TABLE sunk ADD parent int REFERENCES sunk")
		}
		db := Upsert(New(pool), "sunk", toCell[T])
		if err := db.Check(t.Context()); err != nil {
			require.ErrorContains(t, err, "is incompatible with field V")
			return
		}
		records, exact := make([]stream.Record[int, T], 6), make([]string, 6)
		for i := range records {
			records[i].Key = i
			records[i].Value, exact[i] = generate(random)
		}
		// The comment keeps pgx from reusing a statement that was prepared for another column type.
		insert := "INSERT INTO single VALUES ($1, $2) -- " + columnType
		for i, sinkErr := range applyIsolating(t, db, records) {
			v := records[i].Value
			what := fmt.Sprintf("%T %v into %s (sink: %v)", v, v, columnType, sinkErr)
			if _, err := pool.Exec(t.Context(), insert, i, v); err != nil {
				require.Error(t, sinkErr, "%s: pgx fails with %v", what, err)
				continue
			}
			want := stored(t, pool, "single", i)
			if exact[i] != "" && isChanged(exact[i], want, v, columnType) {
				require.Error(t, sinkErr, "%s: pgx changes it to %s", what, want)
				continue
			}
			require.NoError(t, sinkErr, what)
			require.Equal(t, want, stored(t, pool, "sunk", i), what)
		}
	}
}

func stored(t *testing.T, pool *pgxpool.Pool, table string, id int) string {
	return one[string](t, pool, fmt.Sprintf("SELECT coalesce(v::text, 'NULL') FROM %s WHERE id = %d", table, id))
}

// isChanged reports whether a column that holds stored has lost something that the sink must preserve.
func isChanged(exact, stored string, value any, columnType string) bool {
	want, wantErr := decimal.NewFromString(exact)
	got, gotErr := decimal.NewFromString(stored)
	if wantErr != nil || gotErr != nil {
		return exact != stored
	}
	bits := map[string]int{"real": 32, "double precision": 64}[columnType]
	switch value.(type) {
	case float64, *float64, sql.NullFloat64, pgtype.Float8: // floats may be rounded, but not to whole numbers, zero or infinity
		if bits != 0 {
			return got.IsZero() != want.IsZero()
		}
		return !strings.HasSuffix(columnType, ",2)") && !want.Equal(got)
	case int64, uint64, sql.Null[int64]:
		if bits != 0 { // the server prints the shortest digits, not the exact value
			f, _ := strconv.ParseFloat(stored, bits)
			return strconv.FormatFloat(f, 'f', 0, 64) != exact
		}
	}
	return !want.Equal(got)
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

func randomInt(r *rand.Rand) (int64, string) {
	n := pick(r, r.Int64N(200)-100, r.Int64N(100)*100, 1<<15, 1<<24+1, 1<<31, 1<<53+1, math.MinInt64, r.Int64())
	return n, strconv.FormatInt(n, 10)
}

func randomFloat(r *rand.Rand) (float64, string) {
	f := pick(r, 19.99, -0.5, float64(r.IntN(1000)), r.NormFloat64()*100, 1e15, 1e40, 1e-50, 0)
	return f, strconv.FormatFloat(f, 'f', -1, 64)
}

func randomDecimal(r *rand.Rand) (decimal.Decimal, string) {
	d := decimal.New(pick(r, r.Int64N(2000)-1000, r.Int64N(1000)*100, r.Int64()), -r.Int32N(4))
	return d, d.String()
}

func randomTime(r *rand.Rand) (time.Time, string) {
	zone := time.FixedZone("", (r.IntN(53)-24)*1800)
	if r.IntN(2) == 0 {
		return time.Date(1900+r.IntN(200), time.March, 1, 0, 0, 0, 0, zone), ""
	}
	return time.Unix(r.Int64N(1<<33)-1<<32, r.Int64N(1e9)).In(zone), ""
}

func randomString(r *rand.Rand) (string, string) {
	var s strings.Builder
	for range r.IntN(6) {
		s.WriteString(pick(r, "a", "é", " ", "   ", `"`, `\`, "'", ",", "{", "NULL", "\n", strings.Repeat("x", 40)))
	}
	return s.String(), s.String()
}

// mapped converts the values of a generator.
func mapped[A, B any](generate func(*rand.Rand) (A, string), convert func(A) B) fieldKind {
	return kind(func(r *rand.Rand) (B, string) {
		v, exact := generate(r)
		return convert(v), exact
	})
}

func listOf[T any](generate func(*rand.Rand) (T, string)) func(*rand.Rand) ([]T, string) {
	return func(r *rand.Rand) (list []T, _ string) {
		if r.IntN(6) > 0 {
			list = make([]T, r.IntN(4))
		}
		for i := range list {
			list[i], _ = generate(r)
		}
		return list, ""
	}
}

func pointerTo[T any](v T) *T { return &v }

// valueGroups are the field and column types that are tried with each other.
var valueGroups = []struct {
	columns []string
	fields  []fieldKind
}{
	{
		[]string{"smallint", "integer", "bigint", "real", "double precision", "numeric", "numeric(12,2)", "numeric(30,0)", "numeric(9,-2)"},
		[]fieldKind{
			kind(randomInt), kind(randomFloat), kind(randomDecimal), mapped(randomFloat, pointerTo), mapped(randomDecimal, pointerTo),
			mapped(randomDecimal, decimal.Decimal.String),
			mapped(randomInt, func(n int64) sql.Null[int64] { return sql.Null[int64]{V: n, Valid: true} }),
			mapped(randomFloat, func(f float64) sql.NullFloat64 { return sql.NullFloat64{Float64: f, Valid: true} }),
			mapped(randomFloat, func(f float64) pgtype.Float8 { return pgtype.Float8{Float64: f, Valid: true} }),
			mapped(randomDecimal, func(d decimal.Decimal) pgtype.Numeric {
				return pgtype.Numeric{Int: d.Coefficient(), Exp: d.Exponent(), Valid: true}
			}),
		},
	},
	{
		[]string{"date", "timestamp", "timestamp(0)", "timestamptz", "timestamptz(3)", "time"},
		[]fieldKind{
			kind(randomTime), mapped(randomTime, pointerTo), mapped(randomTime, func(at time.Time) any { return at }),
			mapped(randomTime, func(at time.Time) sql.NullTime { return sql.NullTime{Time: at, Valid: true} }),
			mapped(randomTime, func(at time.Time) pgtype.Timestamptz { return pgtype.Timestamptz{Time: at, Valid: true} }),
		},
	},
	{
		[]string{"text", "varchar(4)", "name"},
		[]fieldKind{
			kind(randomString), mapped(randomString, pointerTo), mapped(randomString, func(s string) []byte { return []byte(s) }),
			mapped(randomString, func(s string) pgtype.Text { return pgtype.Text{String: s, Valid: true} }),
		},
	},
	{[]string{"text[]", "jsonb"}, []fieldKind{kind(listOf(randomString)), mapped(listOf(randomString), pointerTo)}},
	{[]string{"integer[]", "bigint[]", "numeric[]"}, []fieldKind{kind(listOf(randomInt))}},
	{[]string{"date[]", "timestamptz[]"}, []fieldKind{kind(listOf(randomTime))}},
}

// The sink stores what a single statement through pgx stores, unless that changes the value. Then it rejects the record.
func TestValuesMatchSingleStatements(t *testing.T) {
	pool := pgtest.Shared(t).Pool(t)
	seeds := uint64(1)
	if tier.Thorough() {
		seeds = 20
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			for _, group := range valueGroups {
				for _, columnType := range group.columns {
					for _, compare := range group.fields {
						compare(t, pool, random, columnType)
					}
				}
			}
		})
	}
}
