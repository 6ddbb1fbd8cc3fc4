package jsonview

import (
	"encoding/json"
	"math"
	"math/big"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/window"
)

func TestValuesThatJSONCannotHold(t *testing.T) {
	type celsius float32
	for want, v := range map[string]any{
		`"NaN"`:                               math.NaN(),
		`{"a":["Infinity","-Infinity",0.1]}`:  map[string]any{"a": []celsius{celsius(math.Inf(1)), celsius(math.Inf(-1)), 0.1}},
		`{"1.5":1,"NaN":2}`:                   map[float64]int{math.NaN(): 2, 1.5: 1},
		`{"{\"A\":true}":"NaN"}`:              map[struct{ A bool }]float64{{true}: math.NaN()},
		`{"weir:base64:_w":"weir:base64:_g"}`: map[string]string{"\xff": "\xfe"},
		`{"N":12}`:                            struct{ N big.Int }{*big.NewInt(12)},
		`"12000-01-01T00:00:00Z"`:             time.Date(12000, 1, 1, 0, 0, 0, 0, time.UTC),
		`"(1+2i)"`:                            1 + 2i,
		`"{cents:5}"`:                         struct{ cents int }{5},
		`{"F":null}`:                          struct{ F func() }{},

		`{"start":"1970-01-01T00:00:00.000Z","end":"1970-01-01T00:00:01.000Z"}`: window.Millis(0, 1000),
	} {
		got, err := Marshal(v)
		require.NoError(t, err, want)
		require.Equal(t, want, string(got))
	}
}

func TestOrdinaryValuesMatchEncodingJSON(t *testing.T) {
	type inner struct{ A int }
	type tagged struct {
		inner
		B float64 `json:"b,string"`
		C []int   `json:",omitempty"`
		D int     `json:"-"`
		E *inner
	}
	at := time.Unix(5, 600).In(time.FixedZone("", 9*3600))
	for _, v := range []any{
		nil, tagged{B: 1.5}, struct{ inner }{}, struct{}{}, at, &at, struct{ time.Time }{at}, time.Second, []byte{1}, [2]byte{1, 2}, 1e21,
		map[int]string{2: "b", 10: "a"}, map[time.Time]int{at: 1}, map[*big.Int]int{big.NewInt(1): 1}, big.NewRat(1, 3), []string(nil),
		netip.IPv6Loopback(), json.RawMessage(`{"a":1}`), json.Number("1.0"), (*big.Int)(nil),
	} {
		want, err := json.Marshal(v)
		require.NoError(t, err)
		got, err := Marshal(v)
		require.NoError(t, err)
		require.Equal(t, string(want), string(got), "%T", v)
	}
}

func TestCyclicValueIsAnError(t *testing.T) {
	type node struct{ Next *node }
	n := &node{}
	n.Next = n
	_, err := Marshal(n)
	require.Error(t, err)
}
