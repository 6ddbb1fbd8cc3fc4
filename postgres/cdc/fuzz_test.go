package cdc

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzPosition(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		checkPosition(t, data)
		if l, err := parseLSN(string(data)); err == nil {
			topic, again, err := parseAcceptance("orders@" + l.String())
			require.NoError(t, err)
			require.Equal(t, []any{"orders", l}, []any{topic, again})
		}
		if seqs, err := decodeSeqs(data); err == nil {
			again, err := decodeSeqs(encodeSeqs(seqs))
			require.NoError(t, err)
			require.Equal(t, seqs, again)
		}
		if v, err := parseVisibility(string(data)); err == nil {
			require.True(t, v.includes(v))
		}
		labels := []string{"a", "b"}
		require.Equal(t, string(data) == enumForm(labels[:1]) || string(data) == enumForm(labels), extendsEnum(labels, string(data)))
		_ = (&table{Files: [][2]uint32{{1, 2}}}).files(string(data))
	},
		[]byte(`{"format":4,"lsn":"1/A0","commit":"1/B0","changes":2,"behind":{"t":{"lsn":"0/1"}},"cursors":{"7":["a"]},`+
			`"columns":{"t":["id"]},"tables":{"7":{"t":"t","k":["id"],"n":[1],"m":3,"copy":"first","removed":"2/0"}}}`),
		[]byte(`{"format":1,"lsn":"0/1","tables":{"7":{"t":"t","after":["a"],"p":"00"}}}`),
		[]byte(`{"format":1,"lsn":"0/1","outbox":{"drained":true,"seqs":"AQM=","newest":"2026-01-02T03:04:05Z"}}`),
		[]byte(`{"format":1,"outbox":{"newest":"2026-01-02T03:04:05+24:00"}}`),
		[]byte("FFFFFFFF/16B3748"), encodeSeqs([]int64{-1, 5, 6, 7}), []byte("10:20:10,14"), []byte(enumForm([]string{"a"})))
}

func checkPosition(t *testing.T, data []byte) {
	p, err := decodePosition(data, &Options{})
	if err != nil {
		return
	}
	encoded, err := p.encode()
	require.NoError(t, err)
	again, err := decodePosition(encoded, &Options{})
	require.NoError(t, err)
	require.Equal(t, []any{p.resumeAt().compare(again.resumeAt()), p.retained()}, []any{0, again.retained()})
	reencoded, err := again.encode()
	require.NoError(t, err)
	require.Equal(t, string(encoded), string(reencoded))
}

// The first byte of a pgoutput message is its kind.
func FuzzReplicationMessage(f *testing.F) {
	isWhole := func(kind byte, body []byte) (size int, ok bool) {
		d := decoder{rest: body}
		switch kind {
		case 'B':
			d.begin()
		case 'C':
			d.commit()
		case 'R':
			d.relation(nil)
		default:
			d.change(kind, new(change))
		}
		return len(body) - len(d.rest), !d.malformed
	}
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		if whole, needed, err := splitFrames(data); err == nil {
			require.Greater(t, needed, len(data)-whole)
			for w := (&walStream{unread: data[:whole:whole]}); len(w.unread) > 0; {
				_, _, _ = w.nextFrame()
			}
		}
		if len(data) == 0 {
			return
		}
		if size, ok := isWhole(data[0], data[1:]); ok {
			_, ok = isWhole(data[0], data[1:size])
			require.False(t, ok, "accepted without its last byte")
		}
	},
		[]byte("U\x00\x00\x40\x00K\x00\x02t\x00\x00\x00\x011nN\x00\x02t\x00\x00\x00\x00u"), []byte("T\x00\x00\x00\x01\x00\x00\x00\x40\x00"),
		[]byte("R\x00\x00\x40\x00public\x00t\x00d\x00\x01\x01id\x00\x00\x00\x00\x17\xff\xff\xff\xff"), []byte("B12345678123456781234"),
		[]byte("d\x00\x00\x00\x05kN\x00\x00\x00\x0cC55000\x00\x00E\x00\x00\x00\x08Mm\x00\x00"))
}

func FuzzColumnValue(f *testing.F) {
	types := []*valueType{{kind: byteaValue}}
	for _, mode := range []DecimalMode{DecimalPrecise, DecimalString, DecimalDouble} {
		const scale2, scaleMinus2 = 4 + 5<<16 + 2, 4 + 5<<16 + 0x7fe
		for _, modifier := range []int32{-1, scale2, scaleMinus2} {
			types = append(types, &valueType{kind: convertedValue, convert: mode.numeric(modifier)})
		}
		types = append(types, &valueType{kind: convertedValue, convert: mode.money()})
	}
	for _, oid := range []uint32{
		pgtype.DateOID, pgtype.TimestampOID, pgtype.TimestamptzOID, pgtype.TimeOID, pgtype.TimetzOID, pgtype.IntervalOID, pgtype.VarbitOID,
		pgtype.TextOID,
	} {
		types = append(types, new(Debezium).valueType(&valueType{oid: oid, modifier: -1}, -1))
	}
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		for _, typ := range types {
			if converted, err := typ.appendJSON(nil, data); err == nil {
				require.True(t, json.Valid(converted), "%s", converted)
			}
		}
		checkArray(t, data)
		checkJSONRoundTrip[Time](t, appendString(nil, data))
		checkJSONRoundTrip[Numeric](t, data)
	},
		[]byte("-1200.50"), []byte(`"NaN"`), []byte("($1,234.50)"), []byte("2024-02-29 03:04:05.6+00 BC"), []byte("12024-01-02T03:04:05.6Z"),
		[]byte("-infinity"), []byte("04:05:06.5+05:30"), []byte("P1Y-2M3DT4H5M6.7S"), []byte(`\x00ff`), []byte("\t\U0001F600"),
		[]byte("04:05:06+5"), []byte("9223372036854775807-01-01"), []byte(`[0:1]={{1,NULL},{"a\"b",c}}`))
}

func TestTimeRejectsAYearThatWouldOverflow(t *testing.T) {
	parsed, err := parseTime("9223372036854775807-01-01")
	require.ErrorContains(t, err, "is not a date or timestamp", "got %v", parsed)
}

// checkArray converts text as an array, and as the only element of one.
func checkArray(t *testing.T, text []byte) {
	array := &valueType{kind: arrayValue, element: &valueType{}, delimiter: ','}
	_, _ = array.appendJSON(nil, text)
	escaped := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(string(text))
	converted, err := array.appendJSON(nil, []byte(`{"`+escaped+`"}`))
	require.NoError(t, err)
	require.Equal(t, "["+string(appendString(nil, text))+"]", string(converted))
}

func checkJSONRoundTrip[T any](t *testing.T, data []byte) {
	var v, again T
	if json.Unmarshal(data, &v) != nil {
		return
	}
	encoded, err := json.Marshal(v)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(encoded, &again))
	require.Equal(t, v, again)
}
