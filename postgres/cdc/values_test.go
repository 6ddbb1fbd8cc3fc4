package cdc

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

func TestNumericAndTimeReadWhateverTheSourceWrites(t *testing.T) {
	p := captureTables(t, "CREATE TABLE t (id serial PRIMARY KEY, n numeric, f float8, z timestamptz, s timestamp, d date, micros numeric)",
		"ALTER TABLE t REPLICA IDENTITY FULL", publishT, `INSERT INTO t (n, f, z, s, d, micros)
		SELECT n::numeric, n::float8, z, z AT TIME ZONE 'UTC', (z AT TIME ZONE 'UTC')::date, trunc(1000000 * extract(epoch FROM z))
		FROM (VALUES ('NaN', 'infinity'::timestamptz), ('Infinity', '-infinity'), ('-Infinity', '0005-02-29 01:02:03Z BC'),
		('1.50', '2024-02-29 02:05:06.789012Z'), ('-1e-30', '200000-12-31 00:00:00Z'), ('0', '4713-01-01 00:00:00Z BC')) v(n, z)`)
	require.NoError(t, p.catchUp())
	require.Len(t, p.records, 6)
	type row struct {
		N, F, Micros Numeric
		Z, S, D      *Time
	}
	for _, r := range p.records {
		got, err := serde.JSON[row]().Decode(r.Value)
		require.NoError(t, err, "%s", r.Value)
		micros := map[int]string{-1: "-Infinity", 0: fmt.Sprint(got.Z.Time.UnixMicro()), 1: "Infinity"}[got.Z.Infinity]
		require.EqualValues(t, got.Micros, micros)
		require.Equal(t, got.Z, got.S)
		require.Equal(t, got.Z.Time.YearDay(), got.D.Time.YearDay())
		for name, value := range map[string]any{"n": got.N, "f": got.F, "z": got.Z} {
			written, err := json.Marshal(value)
			require.NoError(t, err)
			require.Contains(t, string(r.Value), fmt.Sprintf("%q:%s,", name, written))
		}
	}
	for _, invalid := range []string{`{"n":"x"}`, `{"n":true}`, `{"z":"yesterday"}`, `{"z":"2024-13-01"}`, `{"z":1}`} {
		require.Error(t, json.Unmarshal([]byte(invalid), new(row)), invalid)
	}
}
