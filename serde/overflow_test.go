package serde_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weirstream/weir/serde"
)

// requireOverflow checks that decoding value as a T fails with the given message.
func requireOverflow[T any](t *testing.T, value any, why string) {
	t.Helper()
	data, err := msgpack.Marshal(value)
	require.NoError(t, err)
	got, err := serde.MsgPack[T]().Decode(data)
	require.ErrorContains(t, err, why, "decoded to %v", got)
}

// requireDecodes checks that value decodes to want.
func requireDecodes[T any](t *testing.T, value any, want T) {
	t.Helper()
	data, err := msgpack.Marshal(value)
	require.NoError(t, err)
	got, err := serde.MsgPack[T]().Decode(data)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestMsgPackRejectsOverflow(t *testing.T) {
	requireOverflow[int8](t, 300, "the number 300 does not fit into int8")
	requireOverflow[int8](t, 128, "the number 128 does not fit into int8")
	requireOverflow[int8](t, int16(-129), "the number -129 does not fit into int8")
	requireOverflow[int16](t, 1<<15, "32768 does not fit into int16")
	requireOverflow[int32](t, uint32(1<<31), "2147483648 does not fit into int32")
	requireOverflow[int32](t, int64(math.MinInt64), "-9223372036854775808 does not fit into int32")
	requireOverflow[int64](t, uint64(1<<63), "9223372036854775808 does not fit into int64")
	requireOverflow[int](t, uint64(math.MaxUint64), "18446744073709551615 does not fit into int")
	requireOverflow[uint8](t, -1, "-1 does not fit into uint8")
	requireOverflow[uint8](t, 256, "256 does not fit into uint8")
	requireOverflow[uint16](t, int8(-100), "-100 does not fit into uint16")
	requireOverflow[uint32](t, uint64(1<<32), "4294967296 does not fit into uint32")
	requireOverflow[uint64](t, int64(-1<<40), "-1099511627776 does not fit into uint64")
	requireOverflow[int](t, 1.5, "the number 1.5 does not fit into int")
	requireOverflow[uint8](t, float32(0.5), "the number 0.5 does not fit into uint8")
	requireOverflow[float32](t, 1e40, "1e+40 does not fit into float32")
	requireOverflow[float64](t, uint64(1<<63), "9223372036854775808 does not fit into float64")
	requireOverflow[time.Duration](t, uint64(1<<63), "does not fit into time.Duration")
}

func TestMsgPackAcceptsNumbersInRange(t *testing.T) {
	requireDecodes(t, int64(-128), int8(-128))
	requireDecodes(t, uint64(127), int8(127))
	requireDecodes(t, int64(255), uint8(255))
	requireDecodes(t, int64(math.MinInt64), int64(math.MinInt64))
	requireDecodes(t, uint64(math.MaxInt64), int64(math.MaxInt64))
	requireDecodes(t, uint64(math.MaxUint64), uint64(math.MaxUint64))
	requireDecodes(t, -5, float32(-5))
	requireDecodes(t, uint64(math.MaxInt64), float64(math.MaxInt64))
	requireDecodes(t, nil, int8(0))
	requireDecodes(t, float32(0.5), 0.5)
	requireDecodes(t, 0.1, 0.1)
}

func TestMsgPackRejectsNestedOverflow(t *testing.T) {
	type part struct {
		Small int8 `msgpack:"s,alias:small"`
		Large int64
	}
	type Inner struct{ Deep uint8 }
	type whole struct {
		Part  part
		Parts []*part
		ByKey map[int8]uint16
		Pair  [2]int16
		Any   any
		Name  string
		Raw   []byte
		Next  *whole
		Inner
	}
	fields := func(name string, value any) map[string]any {
		return map[string]any{"Name": "x", "Unknown": []any{300, map[string]any{"a": 1 << 40}}, "Any": 300, "Raw": []byte{255}, name: value}
	}
	for name, c := range map[string]struct {
		value any
		why   string
	}{
		"Part":  {map[string]any{"Large": 300, "s": 300}, "Part.s: the number 300 does not fit into int8"},
		"Parts": {[]any{nil, map[string]any{"small": -1000}}, "Parts[1].small: the number -1000 does not fit into int8"},
		"ByKey": {map[int]int{1000: 1}, "ByKey[key]: the number 1000 does not fit into int8"},
		"Pair":  {[]int{1, 40_000}, "Pair[1]: the number 40000 does not fit into int16"},
		"Next":  {map[string]any{"Next": fields("Deep", -1)}, "Next.Next.Deep: the number -1 does not fit into uint8"},
		"Inner": {map[string]any{"Deep": 256}, "Inner.Deep: the number 256 does not fit into uint8"},
	} {
		requireOverflow[whole](t, fields(name, c.value), "as serde_test.whole: "+c.why)
	}
	requireOverflow[whole](t, fields("ByKey", map[int]int{1: 70_000}), "ByKey[value]: the number 70000 does not fit into uint16")
	requireOverflow[part](t, []int{300, 1}, "[0]: the number 300 does not fit into int8")
	requireDecodes(t, fields("Deep", 200), whole{Name: "x", Any: uint16(300), Raw: []byte{255}, Inner: Inner{200}})
}

// The input comes from a producer that has widened its fields to 64 bits.
func TestProtobufRejectsOverflow(t *testing.T) {
	wide := func(n int64) []byte {
		data, err := proto.Marshal(wrapperspb.Int64(n))
		require.NoError(t, err)
		return data
	}
	narrow, unsigned := serde.Protobuf[*wrapperspb.Int32Value](), serde.Protobuf[*wrapperspb.UInt32Value]()
	for _, n := range []int64{0, 1, -1, math.MaxInt32, math.MinInt32} {
		v, err := narrow.Decode(wide(n))
		require.NoError(t, err)
		require.EqualValues(t, n, v.Value)
	}
	for _, n := range []int64{math.MaxInt32 + 1, math.MinInt32 - 1, 1 << 40, math.MinInt64} {
		_, err := narrow.Decode(wide(n))
		require.ErrorContains(t, err, fmt.Sprintf("value: the number %d does not fit into int32", n))
	}
	v, err := unsigned.Decode(wide(math.MaxUint32))
	require.NoError(t, err)
	require.EqualValues(t, uint32(math.MaxUint32), v.Value)
	_, err = unsigned.Decode(wide(-1))
	require.ErrorContains(t, err, "the number 18446744073709551615 does not fit into uint32")

	// A path of source code info is a packed list, inside of two messages.
	list := protowire.AppendVarint(protowire.AppendVarint(nil, 7), 1<<33)
	place := protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), list)
	info := protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), place)
	file := protowire.AppendBytes(protowire.AppendTag(nil, 9, protowire.BytesType), info)
	_, err = serde.Protobuf[*descriptorpb.FileDescriptorProto]().Decode(file)
	require.ErrorContains(t, err, "source_code_info.location.path: the number 8589934592 does not fit into int32")
}
