package registry_test

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/registry"
)

// box is a record with one field, to be read with the schemas of boxOf.
type box[T any] struct {
	V T `avro:"v" json:"v"`
}

func boxOf(schema string) string { return named("box", field("v", schema)) }

// foreign registers an Avro schema and encodes a value with it.
func foreign(t *testing.T, s *server, schema string, v any) []byte {
	t.Helper()
	payload, err := avro.MustParse(schema, avro.WithLaxNames(nil)).Encode(v)
	require.NoError(t, err)
	return withID(s.add("t-value", sr.TypeAvro, schema), payload)
}

// readAs writes v with one field type and reads it with another.
func readAs[T any](t *testing.T, writer string, v any, reader string) (T, error) {
	t.Helper()
	s := newServer(t)
	got, err := decode(t, registry.Avro[box[T]](s.open(), registry.Schema(boxOf(reader))), foreign(t, s, boxOf(writer), box[any]{v}))
	return got.V, err
}

func reads[T any](t *testing.T, writer string, v any, reader string, want T) {
	t.Helper()
	got, err := readAs[T](t, writer, v, reader)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func rejects[T any](t *testing.T, writer string, v any, reader, want string) {
	t.Helper()
	_, err := readAs[T](t, writer, v, reader)
	require.ErrorContains(t, err, want)
}

func decimal(precision, scale int) string {
	return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale)
}

var (
	midnight       = time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	precise        = midnight.Add(time.Hour + 123456789)
	millis, micros = logical("timestamp-millis"), logical("timestamp-micros")
)

// A time.Time has no infinity, but a column such as valid_until must still compare as it does in the database.
func TestInfiniteDebeziumTimeIsBeyondOtherTimes(t *testing.T) {
	for _, c := range []struct {
		writer string
		n      int64
		want   time.Time
	}{
		{`{"type":"long","connect.name":"io.debezium.time.Timestamp"}`, 9223372036825200000, time.UnixMilli(9223372036825200000)},
		{`{"type":"long","connect.name":"io.debezium.time.Timestamp"}`, -9223372036832400000, time.UnixMilli(-9223372036832400000)},
		{`{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`, 9223372036825200000, time.UnixMicro(9223372036825200000)},
		{`{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`, math.MinInt64, time.UnixMicro(math.MinInt64)},
		{`{"type":"long","connect.name":"io.debezium.time.NanoTimestamp"}`, math.MaxInt64, time.Unix(0, math.MaxInt64)},
	} {
		want := c.want.UTC()
		reads(t, c.writer, c.n, millis, want)
		reads(t, `["null",`+c.writer+`]`, c.n, `["null",`+millis+`]`, &want)
		reads(t, c.writer, c.n, `"long"`, c.n)
	}
}

func TestAvroTimesAreReadInWritersUnit(t *testing.T) {
	type event struct {
		At time.Time `avro:"at"`
	}
	for name, want := range map[string]time.Time{
		"date": midnight, "timestamp-millis": precise.Truncate(time.Millisecond), "timestamp-micros": precise.Truncate(time.Microsecond),
		"timestamp-nanos": precise, "local-timestamp-millis": precise.Truncate(time.Millisecond),
		"local-timestamp-micros": precise.Truncate(time.Microsecond), "local-timestamp-nanos": precise,
	} {
		s := newServer(t)
		requireDecodes(t, registry.Avro[event](s.open()), foreign(t, s, named("event", field("at", logical(name))), event{want}), event{want})
		reads(t, `["null",`+logical(name)+`]`, want, `["null",`+millis+`]`, &want)
	}
	both := `["null",` + logical("date") + `,` + micros + `]`
	reads(t, both, map[string]any{"int": 20513}, `["null",`+millis+`]`, &midnight)
	reads(t, both, map[string]any{"long": midnight.UnixMicro()}, `["null",`+millis+`]`, &midnight)
	reads(t, `{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`, midnight.UnixMicro(), millis, midnight)
	reads(t, `"long"`, midnight.UnixMilli(), millis, midnight)
	reads(t, logical("time-micros"), 1500, logical("time-millis"), 1500*time.Microsecond)
	reads(t, logical("time-micros"), 1500, `"long"`, 1500*time.Microsecond)

	rejects[time.Time](t, logical("time-micros"), 1, millis, "field v: the writer's type time-micros cannot be read as timestamp-millis")
	rejects[time.Time](t, logical("timestamp-seconds"), 1, millis, `logical type "timestamp-seconds" is not supported`)
	rejects[time.Time](t, `["null",`+micros+`]`, nil, millis, "allows null")
}

func TestAvroTopLevelLogicalType(t *testing.T) {
	s := newServer(t)
	requireDecodes(t, registry.Avro[time.Time](s.open(), registry.Schema(millis)), foreign(t, s, micros, midnight), midnight)
	requireDecodes(t, registry.Avro[int64](s.open(), registry.Schema(millis)), foreign(t, s, micros, 5000), 5)
}

func TestAvroNumbersAreConvertedExactly(t *testing.T) {
	reads(t, micros, 5000, millis, int64(5))
	reads(t, micros, 5000, millis, json.Number("5"))
	reads(t, micros, 5001, `"long"`, int64(5001))
	reads(t, `["null",`+logical("date")+`]`, -1, `["null",`+millis+`]`, new(int64(-86400000)))
	reads(t, millis, 86400000, logical("date"), int32(1))
	reads(t, `"long"`, 1<<53, `"double"`, float64(1<<53))
	reads[any](t, `"int"`, 7, `"float"`, float32(7))
	reads(t, `["int","long"]`, int32(7), `"long"`, int64(7))
	reads(t, `"double"`, 19.99, `"double"`, float32(19.99))
	rejects[int64](t, micros, 5001, millis, "5001 is not a whole timestamp-millis value")
	rejects[int64](t, millis, math.MaxInt64/10, micros, "overflows timestamp-micros")
	rejects[int32](t, logical("date"), 20513, millis, "int32 cannot hold")
	rejects[float64](t, `"long"`, 1<<53+1, `"double"`, "cannot hold the value 9007199254740993 exactly")
	rejects[float64](t, `"long"`, math.MaxInt64, `"double"`, "cannot hold")
	rejects[float32](t, `"int"`, 1<<24+1, `"float"`, "cannot hold")
	rejects[float32](t, `"double"`, 0.123456789012, `"double"`, "cannot hold")
}

func TestAvroDecimalsAreReadInWritersScale(t *testing.T) {
	price := big.NewRat(199999, 10000)
	fixed := `{"type":"fixed","name":"money","size":12,"logicalType":"decimal","precision":25,"scale":4}`
	for _, writer := range []string{decimal(25, 4), fixed} {
		reads(t, writer, price, decimal(9, 2), price)
		reads(t, writer, price, decimal(9, 2), "19.9999")
		reads(t, writer, price, decimal(9, 2), 19.9999)
		rejects[float64](t, writer, big.NewRat(1<<62+1, 10000), decimal(9, 2), "float64 cannot hold the decimal")
		rejects[[]byte](t, writer, price, decimal(9, 2), "scale 4")
	}
	reads(t, decimal(25, 4), price, `"string"`, "19.9999")
	reads(t, `{"type":"bytes","logicalType":"big-decimal"}`, price, decimal(9, 2), price)
	const id = "01020000-0000-0000-0000-000000000000"
	reads(t, `{"type":"string","logicalType":"uuid"}`, id, `{"type":"fixed","name":"id","size":16,"logicalType":"uuid"}`, [16]byte{1, 2})
}

// One type of the reader can stand for several of the writer, and can be recursive and have defaults.
func TestAvroNestedRecordsKeepTheirUnits(t *testing.T) {
	type stop struct {
		At   time.Time `avro:"at"`
		Next *stop     `avro:"next"`
		Note string    `avro:"note,default=none"`
		Via  *order    `avro:"via"`
	}
	type trip struct {
		From stop `avro:"from"`
		To   stop `avro:"to"`
	}
	s := newServer(t)
	schema := named("trip",
		field("from", named("a.stop", field("at", micros), field("next", `["null","stop"]`))),
		field("to", named("b.stop", field("at", logical("date")))))
	at := map[string]any{"at": midnight}
	data := foreign(t, s, schema, map[string]any{"from": map[string]any{"at": midnight, "next": at}, "to": at})
	last := stop{At: midnight, Note: "none"}
	requireDecodes(t, registry.Avro[trip](s.open()), data, trip{stop{At: midnight, Next: &last, Note: "none"}, last})
}

func writeAs[T any](t *testing.T, schema string, v T, opts ...registry.SerdeOption) error {
	values := registry.Avro[box[T]](newServer(t).open(), append(opts, registry.Schema(boxOf(schema)))...)
	prepare(t, values, "t")
	_, err := values.Append(nil, box[T]{v})
	return err
}

func TestAvroEncodingRejectsRounding(t *testing.T) {
	exact := registry.ExactTimes()
	require.NoError(t, writeAs(t, `"float"`, 19.99))
	require.NoError(t, writeAs(t, decimal(9, 2), 19.99))
	require.NoError(t, writeAs(t, millis, precise))
	require.NoError(t, writeAs(t, logical("date"), time.Date(2026, 3, 1, 0, 0, 0, 0, time.FixedZone("", 3600)), exact))
	require.ErrorContains(t, writeAs(t, `"float"`, 0.123456789012), "cannot hold")
	require.ErrorContains(t, writeAs(t, `["null","float"]`, new(1e300)), "cannot hold")
	require.ErrorContains(t, writeAs(t, `"double"`, int64(1<<53+1)), "cannot hold")
	require.ErrorContains(t, writeAs(t, decimal(9, 2), big.NewRat(1, 3)), "without rounding")
	require.ErrorContains(t, writeAs(t, decimal(9, 2), 19.999), "without rounding")
	require.ErrorContains(t, writeAs(t, millis, precise, exact), "timestamp-millis cannot hold")
	require.ErrorContains(t, writeAs(t, `["null",`+logical("date")+`]`, new(midnight.Add(time.Hour)), exact), "date cannot hold")
	require.ErrorContains(t, writeAs(t, logical("time-millis"), time.Microsecond, exact), "time-millis cannot hold")
}
