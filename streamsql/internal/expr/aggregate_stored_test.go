package expr

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
	"github.com/weirstream/weir/streamsql/internal/value"
)

func listState(list string) value.Row {
	return value.Row{listSize: value.NewBigInt(int64(len(list))), itemList: value.NewText(list)}
}

var corruptLists = map[string]value.Row{
	"no end":             listState("01 1 ,a"),
	"long delimiter":     listState("01 9 ,a\x00"),
	"negative delimiter": listState("01 -1 ,a\x00"),
	"no length":          listState("01 1 ,a\x0002\x00"),
	"wrong size":         {value.NewBigInt(3), value.NewText("01 1 ,a\x00")},
	"negative size":      {value.NewBigInt(-100), null},
	"overflowing size":   {value.NewBigInt(math.MaxInt64), null},
}

func TestCorruptItemListFailsTheResult(t *testing.T) {
	a, item := orderedAggregate("string_agg"), value.NewText("05 1 ,b")
	deferred, _ := a.DeferLimit()
	for name, corrupt := range corruptLists {
		added, removed, merged := slices.Clone(corrupt), slices.Clone(corrupt), stateOf(a, item)
		a.Add(added, item)
		a.Remove(removed, item)
		a.Merge(merged, corrupt)
		for _, state := range []value.Row{corrupt, added, removed, merged} {
			require.Equal(t, errCorruptList.Error(), resultOf(a, state), name)
			require.Equal(t, errCorruptList.Error(), resultOf(deferred, state), name)
			require.False(t, NeedsRefill(state), name)
		}
	}
}

func TestLimitOfAnOrderedAggregate(t *testing.T) {
	const prefix = "01 0 "
	for _, name := range []string{"string_agg", "jsonb_agg"} {
		a, text := orderedAggregate(name), `"`+strings.Repeat("x", 256<<10-len(prefix+`""`+itemEnd))+`"`
		result, err := a.Result(stateOf(a, value.NewText(prefix+text)))
		require.NoError(t, err)
		require.Equal(t, text, strings.Trim(result.Text(), "[]"))
		_, err = a.Result(stateOf(a, value.NewText(prefix+text+" ")))
		require.ErrorContains(t, err, name+" exceeds the limit of 256 KiB")
	}
}

// exercise applies every operation of an aggregate to a stored state.
func exercise(a *Aggregate, stored value.Row, v value.Value) {
	for _, update := range []func(value.Row){
		func(value.Row) {},
		func(state value.Row) { a.Add(state, v) },
		func(state value.Row) { a.Remove(state, v) },
		func(state value.Row) { a.Merge(state, stored) },
	} {
		state := slices.Clone(stored)
		update(state)
		_, _ = a.Result(state)
	}
}

// The input is tried as a list with the right size, and as a whole state.
func FuzzStoredItemList(f *testing.F) {
	seeds := [][]byte{[]byte("01 1 ,a\x0005 1 ,b\x00")}
	for _, state := range corruptLists {
		seeds = append(seeds, value.AppendRow(nil, state))
	}
	slices.SortFunc(seeds, slices.Compare)
	fuzztest.Decoder(f, func(_ *testing.T, data []byte) {
		for _, name := range []string{"string_agg", "jsonb_agg"} {
			a, item := orderedAggregate(name), value.NewText("05 1 ,b")
			exercise(a, listState(string(data)), item)
			if state, _, err := value.DecodeRow(data); err == nil && len(state) == a.Width {
				exercise(a, state, item)
			}
		}
	}, seeds...)
}

func FuzzStoredScaleList(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		for _, name := range []string{"sum", "avg", "stddev_samp"} {
			a, err := NewAggregate(name, typeOf(value.Numeric))
			require.NoError(t, err)
			state := stateOf(a, value.NewNumeric(15, 1), value.NewNumeric(2500, 3), value.NewNumeric(1, 0))
			state[otherScales] = value.NewText(string(data))
			exercise(a, state, value.NewNumeric(25, 2))
		}
	}, []byte("3:1 0:1 "), []byte("-1:1 9223372036854775807:-9223372036854775808 x :"))
}
