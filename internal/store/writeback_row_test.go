package store

import (
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/store/rowcodec"
	"github.com/weirstream/weir/serde"
)

// Rows that have the same headers share them, and others get their own.
func TestRowsShareHeaders(t *testing.T) {
	one, other := []kgo.RecordHeader{{Key: "k", Value: []byte("v")}}, []kgo.RecordHeader{{Key: "k", Value: []byte("v")}, {Key: "k2"}}
	var memo rowcodec.HeaderCache
	var last []kgo.RecordHeader
	for i, hs := range [][]kgo.RecordHeader{one, one, other, one, nil, one} {
		b, err := appendTyped(nil, &Row[string]{Value: "value", Headers: hs}, false, serde.String)
		require.NoError(t, err)
		r := &Row[string]{}
		require.NoError(t, decodeTyped(b, r, serde.String, &memo))
		require.Equal(t, hs, r.Headers)
		require.Equal(t, "value", r.Value)
		if i == 1 || i == 5 {
			require.Same(t, &last[0], &r.Headers[0])
		}
		if len(hs) > 0 {
			last = r.Headers
		}
	}
}

func TestRowRoundTrip(t *testing.T) {
	times := []int64{0, -1, 1, math.MinInt64, math.MaxInt64, 1700000000000}
	headers := [][]kgo.RecordHeader{nil, {{Key: "k", Value: []byte("v")}}, {{}, {Key: "nil"}, {Key: "empty", Value: []byte{}}}}
	for _, ms := range times {
		for _, last := range times {
			for _, shown := range append(times, Unshown) {
				for _, hs := range headers {
					in := &Row[string]{Value: "value", Headers: hs, Time: ms, Start: ms, Last: last, Shown: shown}
					b, err := appendTyped([]byte("before"), in, true, serde.String)
					require.NoError(t, err)
					out := &Row[string]{Start: ms}
					require.NoError(t, decodeTyped(b[len("before"):], out, serde.String, new(rowcodec.HeaderCache)))
					if baseOf(in).isMarker() {
						in.Value = ""
					}
					require.Equal(t, in, out)

					got, err := sessionEnd(sessionKey("k", ms), b[len("before"):])
					require.NoError(t, err)
					require.Equal(t, last, got)
				}
			}
		}
	}
}

func TestRowsWithoutSessionsAreSmall(t *testing.T) {
	b, err := appendTyped(nil, &Row[string]{Value: "v", Time: 5}, false, serde.String)
	require.NoError(t, err)
	require.Len(t, b, 4, "version, flags, time, value")
	b, err = appendTyped(nil, &Row[string]{Value: "v", Time: 5, Start: 5, Last: 9, Shown: Unshown}, true, serde.String)
	require.NoError(t, err)
	require.Len(t, b, 5)
}

func TestDecodeRejectsTruncatedRows(t *testing.T) {
	r := &Row[int64]{Value: 7, Time: 500, Start: 400, Last: 900, Shown: 800, Headers: []kgo.RecordHeader{{Key: "key", Value: []byte("value")}}}
	b, err := appendTyped(nil, r, true, serde.Int64)
	require.NoError(t, err)
	for n := range b {
		require.Error(t, decodeTyped(b[:n], &Row[int64]{}, serde.Int64, new(rowcodec.HeaderCache)), "%d of %d bytes", n, len(b))
	}
	for _, bad := range [][]byte{{rowcodec.Version + 1, 0, 0}, {rowcodec.Version, 0x80, 0}} {
		require.ErrorContains(t, decodeTyped(bad, &Row[int64]{}, serde.Int64, new(rowcodec.HeaderCache)), "newer version of Weir")
	}
}

func FuzzDecodeRow(f *testing.F) {
	for _, session := range []bool{false, true} {
		r := &Row[string]{Value: "v", Time: -5, Start: 3, Last: 8, Shown: 5, Headers: []kgo.RecordHeader{{Key: "k"}, {Value: []byte("v")}}}
		b, err := appendTyped(nil, r, session, serde.String)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Add([]byte{rowcodec.Version, rowcodec.HasHeaders, 0, 0xff, 0xff, 0xff, 0xff, 0x0f, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		r := &Row[string]{Start: 3}
		if decodeTyped(b, r, serde.String, new(rowcodec.HeaderCache)) != nil {
			_, _ = sessionEnd(sessionKey("k", 3), b)
			return
		}
		session := b[1]&rowcodec.HasLast != 0
		again, err := appendTyped(nil, r, session, serde.String)
		require.NoError(t, err)
		back := &Row[string]{Start: 3}
		require.NoError(t, decodeTyped(again, back, serde.String, new(rowcodec.HeaderCache)))
		if !session {
			r.Shown = back.Shown // only session rows encode Shown
		}
		require.Equal(t, fmt.Sprint(r), fmt.Sprint(back))
	})
}

func TestSplitSessionKey(t *testing.T) {
	for _, key := range []string{"", "a", string(make([]byte, 300))} {
		got, err := splitSession(sessionKey(key, -7))
		require.NoError(t, err)
		require.Equal(t, key, got)
	}
	for _, bad := range []string{"", "\x01", "\x0512345678", "\x00123456789", "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff12345678"} {
		_, err := splitSession(bad)
		require.Error(t, err, "%q", bad)
	}
}

func appendTyped[V any](dst []byte, r *Row[V], session bool, s serde.Serde[V]) ([]byte, error) {
	return appendRow(dst, baseOf(r), session, newRowType(s))
}

func decodeTyped[V any](src []byte, r *Row[V], s serde.Serde[V], cache *rowcodec.HeaderCache) error {
	return decodeRow(src, baseOf(r), newRowType(s), cache)
}

// Untyped code relies on the layout of a Row.
func TestRowsOfAllTypesShareTheirBase(t *testing.T) {
	checkRowLayout(t, true)
	checkRowLayout(t, [3]byte{1, 2, 3})
	checkRowLayout(t, "text")
	checkRowLayout[any](t, 7)
	checkRowLayout(t, struct{}{})
}

func checkRowLayout[V any](t *testing.T, value V) {
	rows, base := newRowType[V](nil), reflect.TypeFor[rowBase]()
	require.Equal(t, "Value", base.Field(valueField).Name)
	require.LessOrEqual(t, base.Size(), rows.row.Size())
	for i := range valueField {
		require.Equal(t, base.Field(i).Offset, rows.row.Field(i).Offset, base.Field(i).Name)
	}
	for _, key := range []string{"", "short", strings.Repeat("k", 40), strings.Repeat("k", 41)} {
		r := typedRow[V](rows.alloc([]byte(key)))
		r.Value = value
		require.Equal(t, value, *rows.valueAddress(baseOf(r)).(*V))
		rows.clearValue(baseOf(r))
		require.Equal(t, Row[V]{key: key}, *r)
	}
}
