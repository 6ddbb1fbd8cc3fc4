package serde_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
)

// Types and generators for the tests that compare plans with their libraries.

type lineItem struct {
	SKU      string `json:"sku"`
	Quantity int64  `json:"quantity"`
	Cents    int64  `json:"cents"`
}

type purchase struct {
	ID       string     `json:"id"`
	Customer string     `json:"customer"`
	Country  string     `json:"country"`
	Status   string     `json:"status"`
	Email    string     `json:"email"`
	Placed   int64      `json:"placed"`
	Total    int64      `json:"total"`
	Items    []lineItem `json:"items"`
}

var aPurchase = purchase{
	"0123456789abcdef0123456789abcdef", "customer-001234", "DE", "confirmed", "customer-001234@example.com", 1798234567890, 0,
	[]lineItem{{"SKU-0012345", 2, 1999}, {"SKU-0912345", 1, 499}, {"SKU-0412345", 4, 8999}},
}

type transfer struct {
	ID      uuid.UUID
	At      time.Time
	Rate    float64
	Note    *string `json:",omitempty" msgpack:",omitempty"`
	Labels  map[string]string
	Amounts map[string]int64
	Stamps
}

var aTransfer = transfer{
	uuid.UUID{1, 2, 3}, time.Unix(1_700_000_000, 123e6).In(time.FixedZone("", 3600)), 1.0825, new("Café \"Süd\""),
	map[string]string{"channel": "web", "region": "eu"}, map[string]int64{"EUR": 1999, "USD": 2164}, Stamps{7, time.Unix(1e9, 0).UTC()},
}

type (
	Stamps struct {
		Version int32
		Created time.Time `json:",omitzero" msgpack:",omitempty,alias:born"`
	}
	chain struct {
		Next     *chain
		Children []chain
		ByName   map[string]chain `json:",omitempty"`
	}
	flattened struct {
		A int8
		Stamps
		embedded
		hidden int
		Z      string `json:"-" msgpack:"-"`
	}
	shadowing struct {
		Version string
		Stamps
	}
	pointerEmbedding struct {
		*Stamps
		N int
	}
	namedEmbedding struct {
		Stamps `json:"stamps" msgpack:"stamps,noinline"`
	}
	positional struct {
		_msgpack struct{} `msgpack:",as_array"`
		A, B     uint16
	}
	sparse struct {
		_msgpack struct{} `msgpack:",omitempty"`
		A        float64
		B        []int
		C        Stamps
	}
	textByValue   struct{ Text string }
	textByPointer struct{ Text string }
	textKey       string
	rawJSON       struct{ Text string } // writes Text without validating it
	rawMsgPack    struct{ Text string }
	onlyMarshals  int
	oddIsZero     int
	octet         byte
)

var _ = []any{positional{}._msgpack, sparse{}._msgpack, flattened{}.hidden}

func (t textByValue) MarshalText() ([]byte, error)  { return []byte(t.Text), nil }
func (t *textByValue) UnmarshalText(b []byte) error { t.Text = string(b); return nil }

func (t *textByPointer) MarshalText() ([]byte, error)        { return t.AppendText(nil) }
func (t *textByPointer) AppendText(b []byte) ([]byte, error) { return append(b, t.Text...), nil }
func (t *textByPointer) UnmarshalText(b []byte) error {
	if t.Text = string(b); b[0] == 'a' { // deliberately panics on empty input
		return errors.New("starts with a")
	}
	return nil
}

func (k textKey) MarshalText() ([]byte, error)  { return []byte("key:" + k), nil }
func (k *textKey) UnmarshalText(b []byte) error { *k = textKey(b) + "!"; return nil }

func (r rawJSON) MarshalJSON() ([]byte, error)  { return []byte(r.Text), nil }
func (r *rawJSON) UnmarshalJSON(b []byte) error { r.Text = string(b); return nil }

func (r rawMsgPack) MarshalMsgpack() ([]byte, error)  { return []byte(r.Text), nil }
func (r *rawMsgPack) UnmarshalMsgpack(b []byte) error { r.Text = string(b); return nil }

func (o onlyMarshals) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, " %d ", o/2), nil }
func (o oddIsZero) IsZero() bool                    { return o%2 != 0 }

func typesOf(values ...any) (types []reflect.Type) {
	for _, v := range values {
		types = append(types, reflect.TypeOf(v))
	}
	return types
}

var (
	plainTypes = typesOf("", "", false, 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0), uint64(0),
		float32(0), 0.0, []byte{}, [3]byte{}, time.Time{}, time.Second, grade(0), uuid.UUID{}, map[string]string{}, map[string]bool{})
	unusualTypes = append(typesOf(chain{}, flattened{}, shadowing{}, pointerEmbedding{}, namedEmbedding{}, positional{}, sparse{},
		textByValue{}, textByPointer{}, textKey(""), rawJSON{}, rawMsgPack{}, onlyMarshals(0), oddIsZero(0), []octet{}, [2]octet{},
		struct{}{}, big.Int{}, netip.Addr{}, net.IP{}, json.Number(""), json.RawMessage{}, wrappedTime{}, custom{}, transfer{}),
		reflect.TypeFor[any]())
	keyTypes = typesOf("", "", 0, int8(0), uint64(0), grade(0), textKey(""), uuid.UUID{}, false, 0.0, lineItem{})

	fieldNames = []string{
		"", "", "", "", "a", "A", "b", "k", "s_s", "a name", "é", "<", "-", "x:y", "'q'", "twelve_chars",
		"thirteen_char", strings.Repeat("long", 9),
	}
	options = []string{"", "", "", "", "", ",omitempty", ",omitempty", ",omitzero", ",string", ",omitempty,omitzero", ",", ",alias:b"}
)

func oneOf[T any](rng *rand.Rand, list []T) T { return list[rng.IntN(len(list))] }

func anyType(rng *rand.Rand, depth int) reflect.Type {
	if depth == 0 {
		if rng.IntN(4) == 0 {
			return oneOf(rng, unusualTypes)
		}
		return oneOf(rng, plainTypes)
	}
	part := func() reflect.Type { return anyType(rng, rng.IntN(depth)) }
	switch rng.IntN(8) {
	case 0:
		return reflect.PointerTo(part())
	case 1:
		return reflect.SliceOf(part())
	case 2:
		return reflect.ArrayOf(rng.IntN(3), part())
	case 3:
		return reflect.MapOf(oneOf(rng, keyTypes), part())
	}
	fields := make([]reflect.StructField, 1+rng.IntN(4))
	for i := range fields {
		fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: part()}
		if rng.IntN(2) == 0 {
			name := oneOf(rng, fieldNames)
			if name != "" && rng.IntN(4) > 0 {
				name += strconv.Itoa(i)
			}
			fields[i].Tag = reflect.StructTag(fmt.Sprintf("json:%q msgpack:%[1]q", name+oneOf(rng, options)))
		}
	}
	return reflect.StructOf(fields)
}

var (
	textPieces = []string{
		"a", "B", "z", "12", "-1.5e3", "eight..8", " ", `"`, `\`, "/", "<", ">", "&", "=", "\x00", "\b", "\f", "\n", "\r", "\t", "\x1f", "\x7f",
		"é", "日本", "😀", "\u2028", "\u2029", "\ufffd", "null", `{"a": [1, "<"]}`, `"q"`, strings.Repeat("x", 31), strings.Repeat("y", 255),
	}
	edgeFloats = []float64{
		0, math.Copysign(0, -1), 1, -1.5, 0.1, 1e-6, 9.999999e-7, 1e-7, 1e-10, 1e20, 1e21, 9.999999e20, 123456789.125,
		math.MaxFloat32, math.MaxFloat64, math.SmallestNonzeroFloat64, math.Inf(1), math.NaN(),
	}
	edgeTimes = []time.Time{
		{}, time.Unix(0, 0), time.Unix(1<<32-1, 0).UTC(), time.Unix(1<<32, 0).UTC(), time.Unix(1<<34-1, 999_999_999).UTC(), time.Unix(1<<34, 0),
		time.Unix(-1, 5).In(time.FixedZone("X", -34200)), time.Unix(1<<40, 0).UTC(), aTransfer.At, aTransfer.At.In(time.FixedZone("", 25*3600)),
	}
)

func anyText(rng *rand.Rand) (s string) {
	for range rng.IntN(4) {
		s += oneOf(rng, textPieces)
	}
	if rng.IntN(60) == 0 {
		s += oneOf(rng, []string{"\xff", "\xe2\x80", "\xed\xa0\x80", "\xc0"})
	}
	return s
}

// anyBits favors the numbers next to powers of two and ten, where encodings change.
func anyBits(rng *rand.Rand) uint64 {
	edge := 1<<oneOf(rng, []int{0, 5, 7, 8, 15, 16, 31, 32, 63}) + rng.Uint64N(3) - 1
	decimal := uint64(math.Pow10(rng.IntN(6))) - rng.Uint64N(2)
	return oneOf(rng, []uint64{0, edge, -edge, decimal, rng.Uint64() >> rng.IntN(64)})
}

func fill(rng *rand.Rand, v reflect.Value, depth int) {
	switch {
	case v.Kind() == reflect.Struct:
		fillStruct(rng, v, depth)
	case !v.CanSet() || rng.IntN(8) == 0 || depth > 6:
	case v.CanInt():
		v.SetInt(int64(anyBits(rng)))
	case v.CanUint():
		v.SetUint(anyBits(rng))
	case v.CanFloat():
		v.SetFloat(oneOf(rng, []float64{oneOf(rng, edgeFloats), math.Float64frombits(rng.Uint64()), rng.NormFloat64()}))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString(anyText(rng))
	case v.Kind() == reflect.Interface:
		v.Set(reflect.ValueOf(oneOf(rng, []any{anyText(rng), 1.5, map[string]any{"b": nil, "a": []any{true}}, textByPointer{"x"}})))
	case v.Kind() == reflect.Pointer:
		v.Set(anyValue(rng, v.Type().Elem(), depth+1).Addr())
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range anyLength(rng, depth) {
			v.SetMapIndex(anyValue(rng, v.Type().Key(), depth+2), anyValue(rng, v.Type().Elem(), depth+2))
		}
	default:
		if n := anyLength(rng, depth); v.Kind() == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), n, n))
		}
		for i := range v.Len() {
			fill(rng, v.Index(i), depth+2)
		}
	}
}

func anyLength(rng *rand.Rand, depth int) int {
	if depth < 2 && rng.IntN(10) == 0 {
		return 15 + rng.IntN(3)
	}
	return rng.IntN(4)
}

func fillStruct(rng *rand.Rand, v reflect.Value, depth int) {
	switch v.Type() {
	case reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(oneOf(rng, edgeTimes)))
	case reflect.TypeFor[big.Int]():
		v.Addr().Interface().(*big.Int).SetUint64(anyBits(rng))
	default:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() || f.Anonymous {
				fill(rng, v.Field(i), depth)
			}
		}
	}
}

func anyValue(rng *rand.Rand, t reflect.Type, depth int) reflect.Value {
	v := reflect.New(t).Elem()
	fill(rng, v, depth)
	return v
}

// dump formats all of v. Unlike reflect.DeepEqual, it distinguishes -0 from 0 and finds NaN equal to itself.
func dump(v reflect.Value) string {
	var parts []string
	switch kind := v.Kind(); {
	case slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Interface, reflect.Slice, reflect.Map}, kind) && v.IsNil():
		return "nil"
	case v.Type() == reflect.TypeFor[*time.Location]() && v.UnsafePointer() == reflect.ValueOf(time.Local).UnsafePointer():
		return "Local"
	case kind == reflect.Pointer || kind == reflect.Interface:
		return v.Elem().Type().String() + dump(v.Elem())
	case v.CanFloat():
		return fmt.Sprintf("%x", math.Float64bits(v.Float()))
	case kind == reflect.Struct:
		for i := range v.NumField() {
			parts = append(parts, dump(v.Field(i)))
		}
	case kind == reflect.Slice || kind == reflect.Array:
		for i := range v.Len() {
			parts = append(parts, dump(v.Index(i)))
		}
	case kind == reflect.Map:
		for key, elem := range v.Seq2() {
			parts = append(parts, dump(key)+":"+dump(elem))
		}
		slices.Sort(parts)
	default:
		return fmt.Sprintf("%#v", v)
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// mutate damages valid input, often so that it stays valid.
func mutate(rng *rand.Rand, src []byte, tokens []string) []byte {
	from := rng.IntN(len(src) + 1)
	to := min(len(src), from+rng.IntN(4))
	var insert string
	switch rng.IntN(6) {
	case 0:
	case 1:
		insert, to = string([]byte{byte(rng.IntN(256))}), min(len(src), from+1)
	case 2:
		insert = strings.ToUpper(string(src[from:to]))
	case 3:
		start := rng.IntN(len(src) + 1)
		insert = string(src[start:min(len(src), start+rng.IntN(24))])
	default:
		insert = oneOf(rng, tokens)
	}
	return slices.Concat(src[:from], []byte(insert), src[to:])
}
