package value

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/data/avrohooks"
)

// ascending lists values in order, with = between equal ones.
var ascending = map[Kind]string{
	Bool:        "f<t",
	Int:         "-2147483648<-257<-256<-2<-1<0<1<255<256<2147483647",
	BigInt:      "-9223372036854775808<-1<0<9007199254740993<9223372036854775807",
	Double:      "-inf<-1e308<-1<-5e-324<-0=0<5e-324<0.1<1e23<inf<nan",
	Numeric:     "-inf<-1e30<-9223372036854775808<-1.01<-1=-1.00<-1e-30<0=0.00=-0<0.09<1=1.000000000000000000000<10=10.0<10.5<1e30<inf<nan",
	Text:        "<\x01<\r\n<\"<N<\\N<\\\\N<a<ab<null<é😀",
	Date:        "-infinity<4714-11-24 BC<0001-12-31 BC<0001-01-01<epoch=1970-01-01 23:00<294246-12-31<infinity",
	Timestamp:   "1969-12-31 23:59:59.999999<2024-02-29 24:00=2024-03-01T00:00:00+05:00",
	TimestampTZ: "0044-03-15T12:00:00Z BC<2024-02-03 04:05+0530=2024-02-02T22:35:00Z<infinity",
	Interval:    "-1 year<-1 day +1 hour=-23:00<-0.5<0=1 mon -30 days<1 day=24 hours=P1D<1 year=360 days<2147483647 mons",
	JSONB:       `"a"<[1]=[1.0]<{"a":1,"b":2}={"b":2,"a":0,"a":1}`,
}

func mustParse(t testing.TB, kind Kind, text string) Value {
	v, err := Parse(Type{Kind: kind}, text)
	require.NoError(t, err, text)
	return v
}

func ranked(t testing.TB, kind Kind) map[Value]int {
	ranks := map[Value]int{}
	for rank, equal := range strings.Split(ascending[kind], "<") {
		for text := range strings.SplitSeq(equal, "=") {
			ranks[mustParse(t, kind, text)] = rank
		}
	}
	return ranks
}

func TestKeysAgreeWithCompare(t *testing.T) {
	for kind := range ascending {
		ranks := ranked(t, kind)
		ranks[Value{}] = -1
		for a, i := range ranks {
			for b, j := range ranks {
				want, pair := cmp.Compare(i, j), Row{a, b}
				if min(i, j) >= 0 {
					require.Equal(t, want, Compare(a, b), pair)
				}
				x, y := AppendSortKey(nil, a, false, true), AppendSortKey(nil, b, false, true)
				require.Equal(t, want, bytes.Compare(x, y), pair)
				require.Equal(t, want == 0, bytes.HasPrefix(x, y), pair)
				require.Equal(t, -want, bytes.Compare(AppendSortKey(nil, a, true, false), AppendSortKey(nil, b, true, false)), pair)
				require.Equal(t, want == 0, bytes.Equal(AppendKey(nil, Row{a}), AppendKey(nil, Row{b})), pair)
				require.Equal(t, want == 0, bytes.Equal(AppendKey(nil, Row{a, b}), AppendKey(nil, Row{b, a})), pair)
			}
		}
	}
}

func requireRoundTrips(t *testing.T, v Value) {
	require.Equal(t, v, mustParse(t, v.kind, v.String()))

	row, rest, err := DecodeRow(append(AppendRow(nil, Row{v}), 7))
	require.NoError(t, err)
	require.Equal(t, Row{v}, row)
	require.Equal(t, []byte{7}, rest)

	if v.kind != JSONB || v.s != "null" {
		columns := []Column{{Name: `a"b`, Type: Type{Kind: v.kind}}}
		row, err = NewDecoder(columns).Decode(NewEncoder(columns).Append(nil, Row{v}))
		require.NoError(t, err)
		require.Equal(t, Row{v}, row)
	}
}

func FuzzParse(f *testing.F) {
	for kind := range ascending {
		for v := range ranked(f, kind) {
			f.Add(uint8(kind), v.String())
		}
	}
	f.Add(uint8(Interval), "2147483647 mons 2147483647 days 2562047788:00:54")
	f.Add(uint8(Interval), "-2147483648 mons -2147483648 days -2562047788:00:54")
	f.Fuzz(func(t *testing.T, kind uint8, text string) {
		if v, err := Parse(Type{Kind: Kind(kind) % (JSONB + 1)}, text); err == nil {
			requireRoundTrips(t, v)
			requireKeyRoundTrips(t, Row{v})
			requireKeyRoundTrips(t, Row{v, {}})
		}
		_, _ = ParseKey(text, []Type{{Kind: Kind(kind) % (JSONB + 1)}, {Kind: Text}})
	})
}

func requireKeyRoundTrips(t *testing.T, row Row) {
	key := string(AppendKey(nil, row))
	parsed, err := ParseKey(key, slices.Repeat([]Type{{Kind: row[0].kind}}, len(row)))
	require.NoError(t, err)
	require.Equal(t, key, string(AppendKey(nil, parsed)))
}

func FuzzDecodeRow(f *testing.F) {
	for kind := range ascending {
		for v := range ranked(f, kind) {
			f.Add(AppendRow(nil, Row{v, {}}))
		}
	}
	f.Add([]byte("\x02\x0e\x04ab\x80\x01\x06"))
	avro := NewDecoder(testColumns).ForAvro([]avrohooks.Field{
		{Name: "userid", Kind: avrohooks.Long, Null: 0}, {Name: "S", Kind: avrohooks.String, Null: -1},
		{Name: "ts", Kind: avrohooks.Millis, Null: -1}, {Name: "unused", Kind: avrohooks.Int, Null: -1},
	})
	f.Fuzz(func(t *testing.T, data []byte) {
		if avro.Decode(data) != nil {
			require.Nil(t, avro.Decode(data[:len(data)-1]), "truncated Avro")
		}
		row, rest, err := DecodeRow(data)
		if err != nil {
			return
		}
		again, _, err := DecodeRow(AppendRow(nil, row))
		require.NoError(t, err)
		require.Equal(t, row, again)
		require.NotEmpty(t, AppendKey(nil, append(row, Value{})))
		_, _, err = DecodeRow(data[:len(data)-len(rest)-1])
		require.Error(t, err, "truncated")
	})
}

func TestStoredFormatsAreStable(t *testing.T) {
	for _, c := range []struct {
		kind                    Kind
		text, row, sortKey, key string
	}{
		{Bool, "f", "01", "80", "false"},
		{Bool, "t", "20", "8101", "true"},
		{Int, "-2", "0203", "7efe", "-2"},
		{BigInt, "300", "03d804", "82012c", "300"},
		{Double, "1.5", "043ff8000000000000", "883ff8000000000000", "1.5"},
		{Double, "nan", "047ff8000000000000", "887ff8000000000000", "NaN"},
		{Numeric, "1.50", "0504ac02", "818101313500", "1.5"},
		{Numeric, "1e19", "2100088ac7230489e80000", "8181143100", "10000000000000000000"},
		{Numeric, "-1e19", "2200088ac7230489e80000", "7f7eebceff", "-10000000000000000000"},
		{Numeric, "nan", "050104", "84", "NaN"},
		{Numeric, "-inf", "050101", "7e", "-Infinity"},
		{Text, `\N`, "06025c4e", "015c4e0000", `\\N`},
		{Date, "1970-01-02", "07000000141dd76000", "85141dd76000", "1970-01-02"},
		{Timestamp, "1970-01-01 00:00:01", "0800000000000f4240", "830f4240", "1970-01-01T00:00:01"},
		{TimestampTZ, "1969-12-31 23:59:59.999999", "09ffffffffffffffff", "7f", "1969-12-31T23:59:59.999999Z"},
		{Interval, "1 mon 2 days 3 us", "0a020406", "81208103", "P32DT0.000003S"},
		{JSONB, "[1.0]", "0b055b312e305d", "015b315d0000", "[1]"},
	} {
		v := mustParse(t, c.kind, c.text)
		assert.Equal(t, "0200"+c.row, hex.EncodeToString(AppendRow(nil, Row{{}, v})), c.text)
		assert.Equal(t, c.sortKey, hex.EncodeToString(AppendSortKey(nil, v, false, false)), c.text)
		assert.Equal(t, c.key, string(AppendKey(nil, Row{v})))
	}
	assert.Equal(t, `[]`, string(AppendKey(nil, nil)))
	assert.Equal(t, `\N`, string(AppendKey(nil, Row{{}})))
	assert.Equal(t, `["é\u000d\n",42,null]`, string(AppendKey(nil, Row{NewText("é\r\n"), NewInt(42), {}})))
}

func TestNumericArithmeticEqualsRationals(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	random := func() Value {
		n := big.NewInt(int64(r.Uint64()) >> r.IntN(64))
		if r.IntN(2) == 0 { // around the limits of the int64 paths
			n.Lsh(big.NewInt(r.Int64N(3)-1), 61+r.UintN(5)).Add(n, big.NewInt(r.Int64N(3)-1))
		}
		return bigNumeric(n, r.IntN(22)*r.IntN(2))
	}
	for range 5000 {
		a, b := random(), random()
		x, _ := new(big.Rat).SetString(a.String())
		y, _ := new(big.Rat).SetString(b.String())
		check := func(want *big.Rat, scale int, got Value, err error) {
			require.NoError(t, err)
			require.Equal(t, mustParse(t, Numeric, want.FloatString(scale)), got, Row{a, b})
		}
		require.Equal(t, x.Cmp(y), Compare(a, b))
		check(new(big.Rat).Sub(x, y), max(a.Scale(), b.Scale()), AddNumeric(a, NegateNumeric(b)), nil)
		check(x, b.Scale(), Round(a, b.Scale(), HalfUp), nil)
		got, err := MulNumeric(a, b)
		check(new(big.Rat).Mul(x, y), a.Scale()+b.Scale(), got, err)
		if y.Sign() != 0 {
			got, err = DivNumeric(a, b)
			check(new(big.Rat).Quo(x, y), got.Scale(), got, err)
		}
	}
}

func TestParseEnforcesLimits(t *testing.T) {
	for kind, texts := range map[Kind][]string{
		Text:     {strings.Repeat("x", MaxText+1), "\xff", "\x00"},
		Numeric:  {"1e131072", "1e-16384", "1e99999999999999999999"},
		Date:     {"294247-01-01", "4714-11-23 BC", "9999999-01-01"},
		Interval: {"2147483648 days", "9223372036854775807 hours"},
		JSONB:    {strings.Repeat("[", 201) + strings.Repeat("]", 201), "[" + strings.Repeat("1e-16000,", 1100) + "1]"},
	} {
		for _, text := range texts {
			_, err := Parse(Type{Kind: kind}, text)
			assert.Error(t, err, "%.30s", text)
		}
	}
}
