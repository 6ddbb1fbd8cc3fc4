package serde_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

type wrappedTime struct{ time.Time }

type auditFields struct{ Created time.Time }

type richValue struct {
	auditFields
	At      time.Time
	Wrapped wrappedTime
	ByID    map[int][]*time.Time
	Float   *big.Float
	Rat     *big.Rat
	Tags    []string       `msgpack:",omitempty" json:",omitempty"`
	Counts  map[string]int `msgpack:",omitempty" json:",omitempty"`
	Zero    float64        `msgpack:",omitempty" json:",omitempty"`
	ToNil   *[]int
	Any     any
	Next    *richValue
}

var tokyoMorning = time.Date(2026, 3, 1, 1, 0, 0, 0, time.FixedZone("", 9*3600))

func newRichValue(at time.Time) richValue {
	third := new(big.Float).SetPrec(200).SetMode(big.ToZero).Quo(big.NewFloat(1), big.NewFloat(3))
	return richValue{
		auditFields: auditFields{at}, At: at, Wrapped: wrappedTime{at}, ByID: map[int][]*time.Time{1: {nil, &at}, -2: {}, 3: nil},
		Float: third, Rat: big.NewRat(1, 3), Tags: []string{}, Counts: map[string]int{}, Zero: math.Copysign(0, -1), ToNil: new([]int),
		Any: map[string]any{
			"int": 1, "large": int64(math.MaxInt64), "list": []any{at, float32(0.1), nil, "x", third, []any(nil)},
			"rows": []map[string]any{{"wait": time.Second}}, "bytes": []byte("x"),
		},
		Next: &richValue{At: at, Float: new(big.Float)},
	}
}

func TestLosslessRoundTrip(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	for _, base := range []serde.Serde[richValue]{
		serde.MsgPack[richValue](), serde.MsgPack[richValue](serde.AsArray()), serde.JSON[richValue](),
	} {
		s := serde.Lossless(base)
		require.Equal(t, serde.Describe(base), serde.Describe(s))
		require.Error(t, serde.CheckKey(s))
		for _, loc := range []*time.Location{time.UTC, time.Local, berlin, tokyoMorning.Location(), time.FixedZone("CET", 3600)} {
			want := newRichValue(tokyoMorning.In(loc))
			data, err := s.Append([]byte("x"), want)
			require.NoError(t, err)
			got, err := s.Decode(data[1:])
			require.NoError(t, err)
			require.Equal(t, want, got, "%s in %v", serde.Describe(s), loc)
			require.True(t, math.Signbit(got.Zero))
			require.Equal(t, data[1:], mustAppend(t, s, got), "equal values have equal bytes")
			for n := 1; n < len(data) && loc == berlin; n++ {
				_, err := s.Decode(data[1:n])
				require.Error(t, err)
			}
		}
	}
}

func TestLosslessGoldenBytes(t *testing.T) {
	const (
		format1 = "81a743726561746564d6ff69a31100"
		format2 = "82a100c410010743726561746564060200a0fa0300a743726561746564d6ff69a31100"
	)
	plain := serde.MsgPack[auditFields]()
	s := serde.Lossless(plain)
	zoned, utc := auditFields{tokyoMorning}, auditFields{tokyoMorning.UTC()}
	require.Equal(t, format1, hex.EncodeToString(mustAppend(t, plain, zoned)), "keys and user topics are not annotated")
	require.Equal(t, format1, hex.EncodeToString(mustAppend(t, s, utc)))
	require.Equal(t, format2, hex.EncodeToString(mustAppend(t, s, zoned)))
	for text, reader := range map[string]serde.Serde[auditFields]{format1: s, format2: plain} {
		data, _ := hex.DecodeString(text)
		got, err := reader.Decode(data)
		require.NoError(t, err)
		require.Equal(t, utc, got)
	}

	bare := mustAppend(t, serde.Lossless(serde.MsgPack[time.Time]()), tokyoMorning)
	require.Equal(t, "c1060200a0fa0300d6ff69a31100", hex.EncodeToString(bare))
	_, err := serde.MsgPack[time.Time]().Decode(bare)
	require.Error(t, err, "a format 1 reader must not misread it")
}

func TestLosslessSurvivesSchemaChange(t *testing.T) {
	type changed struct {
		Added   time.Time
		Created *time.Time
		When    time.Time `msgpack:"When,alias:At"`
	}
	data := mustAppend(t, serde.Lossless(serde.MsgPack[richValue]()), newRichValue(tokyoMorning))
	got, err := serde.Lossless(serde.MsgPack[changed]()).Decode(data)
	require.NoError(t, err)
	require.Equal(t, changed{Created: &tokyoMorning, When: tokyoMorning}, got)
}

func TestLosslessKeepsOffsetWhenZoneRulesDiffer(t *testing.T) {
	tokyo, err := time.LoadLocation("Asia/Tokyo")
	require.NoError(t, err)
	s := serde.Lossless(serde.MsgPack[time.Time]())
	for _, name := range []string{"Asia/Dubai", "Mars/Hills"} {
		got, err := s.Decode(bytes.Replace(mustAppend(t, s, tokyoMorning.In(tokyo)), []byte("Asia/Tokyo"), []byte(name), 1))
		require.NoError(t, err)
		require.Equal(t, "2026-03-01 01:00:00 +0900 JST", got.String())
	}
}

func TestLosslessDoesNotUndoUpcast(t *testing.T) {
	base := serde.JSON[richValue]()
	version := func(b []byte) (int, error) { return 1 + bytes.Count(b, []byte("2.5")), nil }
	up := func(b []byte) ([]byte, error) { return bytes.Replace(b, []byte("1.5"), []byte("2.5"), 1), nil }
	at := tokyoMorning.In(time.FixedZone("JST", 9*3600))
	data := mustAppend(t, serde.Lossless(base), richValue{At: at, Float: big.NewFloat(1.5)})
	got, err := serde.Lossless(serde.Upcast(base, version, up)).Decode(data)
	require.NoError(t, err)
	require.Equal(t, "2.5", fmt.Sprint(got.Float))
	require.Equal(t, at, got.At)
}

func TestLosslessRejectsCycles(t *testing.T) {
	cycle := map[string]any{}
	cycle["self"] = cycle
	_, err := serde.Lossless(serde.MsgPack[richValue]()).Append(nil, richValue{Any: cycle})
	require.ErrorContains(t, err, "contains a reference cycle")
}

func FuzzLossless(f *testing.F) {
	var all []serde.Serde[richValue]
	for _, base := range []serde.Serde[richValue]{
		serde.MsgPack[richValue](), serde.MsgPack[richValue](serde.AsArray()), serde.JSON[richValue](),
	} {
		s := serde.Lossless(base)
		data, err := s.Append(nil, newRichValue(tokyoMorning))
		require.NoError(f, err)
		f.Add(data)
		all = append(all, s)
	}
	f.Fuzz(func(t *testing.T, src []byte) {
		before := string(src)
		for _, s := range all {
			if got, err := s.Decode(src); err != nil {
				require.Zero(t, got)
			}
			require.Equal(t, before, string(src))
		}
	})
}
