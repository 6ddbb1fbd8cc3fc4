package expr

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql/internal/value"
)

func parseAll(t *testing.T, kind value.Kind, texts string) (values value.Row) {
	for text := range strings.FieldsSeq(texts) {
		v, err := value.Parse(typeOf(kind), text)
		require.NoError(t, err)
		values = append(values, v)
	}
	return values
}

func stateOf(a *Aggregate, values ...value.Value) value.Row {
	state := make(value.Row, a.Width)
	for _, v := range values {
		a.Add(state, v)
	}
	return state
}

func resultOf(a *Aggregate, state value.Row) string {
	v, err := a.Result(state)
	if err != nil {
		return err.Error()
	}
	return formatConstant(v, a.Type)
}

func TestAggregateResultsAndStoredStates(t *testing.T) {
	for _, c := range []struct {
		name                  string
		kind                  value.Kind
		values, result, state string
	}{
		{"count", value.Bool, "", "0::bigint", "[null]"},
		{"count", value.Bool, "t f", "2::bigint", "[2]"},
		{"min", value.Text, "b B a", "'B'::text", `["B"]`},
		{"max", value.Double, "1 nan inf", "'NaN'::double precision", `["NaN"]`},
		{"sum", value.Int, "", "NULL::bigint", "[null,null]"},
		{"sum", value.Int, "1 -1", "0::bigint", "[2,null]"},
		{"avg", value.Int, "1 2", "'1.5000000000000000'::numeric", "[2,3]"},
		{"sum", value.BigInt, "9223372036854775807 1", "'9223372036854775808'::numeric", "[2,9223372036854775808]"},
		{"sum", value.Numeric, "1.5 2.500 1", "'5.000'::numeric", `[3,5.000,null,null,1,"3:1 0:1 "]`},
		{"sum", value.Numeric, "inf inf -inf", "'NaN'::numeric", "[null,null,2,1,null,null]"},
		{"avg", value.Double, "1e20 1", "'5e+19'::double precision", "[2,null,null,null,1e+20,1]"},
		{"sum", value.Double, "1e300 0.1 -1e300", "'0.1'::double precision", "[3,null,null,null,0.1,null]"},
		{"avg", value.Interval, "P1M P3DT2S", "'16 days 12:00:01'::interval", "[2,1,3,2000000]"},
		{"sum", value.Interval, "P2147483647D P1D", "interval out of range", "[2,null,2147483648,null]"},
		{"bool_and", value.Bool, "t f t", "false", "[1,2]"},
		{"var_samp", value.Int, "1 2", "'0.50000000000000000000'::numeric", "[2,3,null,null,0,null,2,5]"},
		{"stddev_pop", value.Double, "1000000001 1000000002", "'0.5'::double precision",
			"[2,null,null,null,2000000003,null,2,2000000006000000005]"},
	} {
		a, err := NewAggregate(c.name, typeOf(c.kind))
		require.NoError(t, err)
		state := stateOf(a, parseAll(t, c.kind, c.values)...)
		a.Merge(state, stateOf(a))
		stored, _ := state.MarshalJSON()
		assert.Equal(t, c.result, resultOf(a, state))
		assert.Equal(t, c.state, string(stored))
	}
}

func TestStoredStateOfAnOrderedAggregate(t *testing.T) {
	item, err := Item("string_agg", []*Expr{mustBuild(t, "$1"), Literal(", ")}, []Ordering{{Expr: mustBuild(t, "$0"), Descending: true}})
	require.NoError(t, err)
	a := orderedAggregate("string_agg")
	state := stateOf(a)
	for i, text := range []string{"a", "b"} {
		v, err := Compile(item)(value.Row{value.NewBigInt(int64(i)), value.NewText(text)})
		require.NoError(t, err)
		a.Add(state, v)
	}
	assert.Equal(t, value.Row{value.NewBigInt(20), value.NewText("7efe 2 , b\x007f 2 , a\x00")}, state)
	assert.Equal(t, "'b, a'::text", resultOf(a, state))
}

func TestSumsDependOnlyOnValuesPresent(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for kind, texts := range map[value.Kind]string{
		value.BigInt:   "0 1 -1 9223372036854775807 -9223372036854775808",
		value.Numeric:  "0 0.000 1.5 -1.50 7 1e30 1e-30 2.25 3.1 nan inf -inf",
		value.Double:   "0 0.1 0.2 -0.3 1e17 1e50 -1e100 1.7e308 -1.7e308 5e-324 nan inf -inf",
		value.Interval: "P1M P-3D PT0.5S P2147483647D",
	} {
		pool := parseAll(t, kind, texts)
		a, err := NewAggregate("sum", typeOf(kind))
		require.NoError(t, err)
		state, present := stateOf(a), value.Row{}
		for range 2000 {
			x, y := pool[r.IntN(len(pool))], pool[r.IntN(len(pool))]
			if i := r.IntN(5); i < len(present) {
				a.Remove(state, present[i])
				present = slices.Delete(present, i, i+1)
			} else if i%2 == 0 {
				a.Merge(state, stateOf(a, x, y))
				present = append(present, y, x)
			} else { // a removal may arrive before its addition
				a.Remove(state, y)
				a.Add(state, x)
				a.Add(state, y)
				present = append(present, x)
			}
			require.Equal(t, resultOf(a, stateOf(a, present...)), resultOf(a, state), present)
			if len(present) == 0 {
				require.Equal(t, stateOf(a), state)
			}
		}
	}
}
