package deepcopy

import (
	"container/list"
	"context"
	"io"
	"log/slog"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/structpb"
)

func copyOf[T any](v T) T { return For[T]().Of(v) }

func TestTypesWithoutReferencesNeedNoCopy(t *testing.T) {
	type date time.Time
	for _, v := range []any{1, "text", [3]int{}, time.Now(), date{}, netip.Addr{}, struct {
		A string
		B [2]struct{ At time.Time }
	}{}} {
		require.Nil(t, rootOf(reflect.TypeOf(v)).plan, "%T", v)
	}
}

type nested struct {
	Bytes  []byte
	Empty  []int
	Nil    map[int]int
	counts map[string]int64
	lists  map[int][]string
	Array  [2]*int
	Any    any
	Int    big.Int
	Float  *big.Float
	At     *time.Time
}

func TestCopyIsEqualAndIndependent(t *testing.T) {
	build := func() nested {
		return nested{
			Bytes: []byte("a"), Empty: make([]int, 0, 4), counts: map[string]int64{"a": 1}, lists: map[int][]string{1: {"a"}},
			Array: [2]*int{nil, new(1)}, Any: map[string]any{"a": []any{1}}, Int: *big.NewInt(-5),
			Float: big.NewFloat(1).SetPrec(200), At: new(time.Unix(1, 0)),
		}
	}
	original := build()
	c := copyOf(original)
	require.Equal(t, build(), c)
	c.Bytes[0], c.counts["a"], c.lists[1][0], *c.Array[1], *c.At = 'b', 2, "b", 2, time.Time{}
	c.Any.(map[string]any)["a"].([]any)[0] = 2
	c.Empty = append(c.Empty, 1)
	c.Int.SetInt64(7)
	c.Float.SetInt64(7)
	require.Equal(t, build(), original)
	require.Zero(t, original.Empty[:1][0])
	require.Len(t, copyOf(map[float64]int{math.NaN(): 1}), 1)
	require.Nil(t, copyOf([]byte(nil)))
	require.NotNil(t, copyOf([]byte{}))
}

func TestCycles(t *testing.T) {
	m, s := map[string]any{}, make([]any, 2)
	m["self"], m["slice"], s[0] = m, s, s
	c := copyOf(m)
	c["self"].(map[string]any)["new"] = 1
	c["slice"].([]any)[0].([]any)[1] = 1
	require.Equal(t, []any{1, 1, nil, nil}, []any{c["new"], c["slice"].([]any)[1], m["new"], s[1]})
}

func TestInteriorPointers(t *testing.T) {
	type item struct{ n int }
	type cache struct {
		index map[int]*list.Element
		order list.List
		best  *item
		items []item
	}
	original := &cache{index: map[int]*list.Element{}, items: make([]item, 2, 5)}
	original.best = &original.items[1]
	for i := range 40 {
		original.index[i] = original.order.PushBack(i)
	}
	c := copyOf(original)
	c.order.MoveToFront(c.index[39])
	require.Equal(t, 38, c.order.Back().Value)
	require.Nil(t, c.order.Back().Next())
	require.Equal(t, 39, original.order.Back().Value)
	require.Same(t, &c.items[1], c.best)
	require.Equal(t, 5, cap(c.items))
	c.best.n++
	require.Zero(t, original.best.n)
}

type service struct {
	sync.Mutex
	calls map[string]int
}

type currency struct{ Code string }

func (c *currency) DeepCopy() *currency { return c }

func TestHandlesKeepTheirIdentity(t *testing.T) {
	type handles struct {
		Err      error
		Boxed    any
		Context  context.Context
		Log      *slog.Logger
		Type     reflect.Type
		Addr     netip.Addr
		Service  *service
		Currency *currency
	}
	h := &handles{io.EOF, io.EOF, t.Context(), slog.Default(), reflect.TypeFor[int](), netip.MustParseAddr("192.0.2.1"),
		&service{calls: map[string]int{}}, &currency{"EUR"}}
	require.NotSame(t, h, copyOf(h))
	require.True(t, *h == *copyOf(h))
}

// A path copies only its first element, and would panic if it were nil.
type path []int

func (p path) DeepCopy() path { return path{p[0]} }

func TestSliceIsCopiedByItsMethod(t *testing.T) {
	require.Equal(t, path{1}, copyOf(path{1, 2}))
	require.Equal(t, []path{{1}, nil}, copyOf([]path{{1, 2}, nil}))
	require.Nil(t, copyOf(path(nil)))
	copyPath, original := For[path](), path{1}
	require.Equal(t, 1.0, testing.AllocsPerRun(10, func() { copyPath(original) }))
}

func TestConcurrentContainersAndMessages(t *testing.T) {
	type value struct {
		*structpb.Value
		Map     sync.Map
		Pointer atomic.Pointer[int]
	}
	original := &value{Value: structpb.NewNumberValue(1)}
	original.Map.Store("a", new(1))
	original.Pointer.Store(new(1))
	c := copyOf(original)
	entry := func(v *value) *int { p, _ := v.Map.Load("a"); return p.(*int) }
	*entry(c)++
	*c.Pointer.Load()++
	c.Kind.(*structpb.Value_NumberValue).NumberValue++
	for want, v := range map[int]*value{1: original, 2: c} {
		require.Equal(t, []int{want, want, want}, []int{*entry(v), *v.Pointer.Load(), int(v.GetNumberValue())})
	}
}

// A counter hides its state in a closure.
type counter func(add int) int

type counterSerde struct{}

func (counterSerde) Append(dst []byte, c counter) ([]byte, error) {
	return strconv.AppendInt(dst, int64(c(0)), 10), nil
}

func (counterSerde) Decode(src []byte) (counter, error) {
	n, err := strconv.Atoi(string(src))
	return func(add int) int { n += add; return n }, err
}

func TestStoredOpaqueTypeIsCopiedByItsSerde(t *testing.T) {
	original, err := counterSerde{}.Decode([]byte("1"))
	require.NoError(t, err)
	require.Equal(t, 3, ForStored[counter](counterSerde{}).Of(original)(2))
	require.Equal(t, 1, original(0))
}
