package stream

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/queryservice/web"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/internal/test/kit/fuzztest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// A keyKind is a key type with a serde, and encoded sample keys in ascending order. Keys without a natural order ascend by their bytes.
type keyKind struct {
	name  string
	codec query.Codec
	keys  [][]byte
}

func kindOfKeys[K any](t testing.TB, s serde.Serde[K], keys ...K) keyKind {
	kind := keyKind{name: fmt.Sprintf("%T as %s", keys[0], serde.Describe(s))}
	kind.codec = codecFrom(fixedSerde(typeOf[K](), s), fixedSerde(typeOf[int64](), serde.Int64))
	for _, k := range keys {
		b, err := s.Append([]byte{}, k)
		require.NoError(t, err)
		kind.keys = append(kind.keys, b)
	}
	return kind
}

func keyKinds(t testing.TB) []keyKind {
	type composite struct {
		Name   string
		Score  float64
		Hidden int `json:"-"`
	}
	texts := []string{"", "\x00", " a+b&c", `"q"`, "12", "<", "null", "weir:base64:YQ", "é", "\xfe", "\xff"}
	floats := []float64{math.NaN(), math.Inf(-1), -1e300, -10, -2.5, -5e-324, 0, 0.1, 2, 10, math.Inf(1)}
	integers := []int64{math.MinInt64, -300, -2, -1, 0, 9, 10, 300, math.MaxInt64}
	var times []time.Time
	for _, ms := range []int64{-1e15, -1500, 0, 1, 1000, 1500, 2000, 1e15} {
		times = append(times, time.UnixMilli(ms).UTC())
	}
	return []keyKind{
		kindOfKeys(t, serde.String, texts...),
		kindOfKeys(t, serde.MsgPack[string](), texts...),
		kindOfKeys(t, serde.JSON[string](), texts[:9]...),
		kindOfKeys(t, serde.Bytes, []byte{}, []byte("/w=="), []byte{0x80, 0}, []byte{0xff}),
		kindOfKeys(t, serde.MsgPack[bool](), false, true),
		kindOfKeys(t, serde.Float64, floats...),
		kindOfKeys(t, serde.MsgPack[float64](), floats...),
		kindOfKeys(t, serde.MsgPack[float32](), -2.5, -0.1, 0, 0.1, float32(math.Inf(1))),
		kindOfKeys(t, serde.Int64, integers...),
		kindOfKeys(t, serde.MsgPack[int64](), integers...),
		kindOfKeys(t, serde.JSON[int64](), integers...),
		kindOfKeys(t, serde.JSON[uint16](), 0, 9, 10, 65535),
		kindOfKeys(t, serde.Time, times...),
		kindOfKeys(t, serde.MsgPack[time.Time](), times...),
		kindOfKeys(t, serde.JSON[uuid.UUID](), uuid.Nil, uuid.UUID{1}, uuid.Max),
		kindOfKeys(t, serde.JSON[*big.Int](), nil, big.NewInt(-10), big.NewInt(-1), big.NewInt(9), new(big.Int).Lsh(big.NewInt(1), 100)),
		kindOfKeys(t, serde.JSON[netip.Addr](), netip.MustParseAddr("192.0.2.9"), netip.MustParseAddr("192.0.2.10")),
		kindOfKeys(t, serde.Protobuf[*timestamppb.Timestamp](), &timestamppb.Timestamp{}, &timestamppb.Timestamp{Seconds: 1},
			&timestamppb.Timestamp{Nanos: -1}),
		kindOfKeys(t, serde.MsgPack[composite](), composite{"a", 1, 0}, composite{"a", 1, 1}, composite{"b", math.NaN(), 0},
			composite{"\xff", 0, 0}),
		kindOfKeys(t, serde.Windowed(serde.String), window.Key[string]{Key: "a", Span: window.Millis(0, 5)},
			window.Key[string]{Key: "b", Span: window.Millis(5, math.MaxInt64)}),
		{"list positions", codec{parse: parsePosition, key: decodePosition, value: fixedSerde(typeOf[int64](), serde.Int64).decode},
			[][]byte{make([]byte, 8), {0, 0, 0, 0, 0, 0, 1, 0}}},
	}
}

// A kindStore serves the keys of a kind from real views. Partition 0, where keys are expected, is empty, and the two others hold
// all keys. A value is 100 times the partition plus the rank of its key.
type kindStore struct {
	codec query.Codec
	views []*store.View
}

func (s kindStore) Stores() ([]query.Store, error) { return nil, nil }

func (s kindStore) Store(name string) (query.Store, error) {
	return query.Store{
		Name: name, Kinds: []query.Kind{query.Get, query.Range}, Partitions: int32(len(s.views)), Codec: s.codec,
		PartitionOf: func([]byte) (int32, error) { return 0, nil }, PartitionIsHint: true,
	}, nil
}

func (s kindStore) QueryPartition(ctx context.Context, partition int32, r query.Request) (query.Result, error) {
	store, _ := s.Store(r.Store)
	return query.ReadView(ctx, store, s.views[partition], r, func() {})
}

func serveKinds(t testing.TB, kinds []keyKind) (handlers []http.Handler) {
	db, err := store.Open(store.Options{Dir: "state", FS: vfs.NewMem()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	for i, kind := range kinds {
		s := kindStore{codec: kind.codec}
		for partition := range int32(3) {
			p, err := db.Lease(store.Descriptor{Name: fmt.Sprint("s", i), Kind: "key-value"}, partition)
			require.NoError(t, err)
			t.Cleanup(p.Release)
			var rows []store.Change
			for rank, key := range kind.keys {
				// A row is its version, flags and time, then the value.
				row, _ := serde.Int64.Append([]byte{1, 0, 0}, 100*int64(partition)+int64(rank))
				rows = append(rows, store.Change{Key: string(key), Value: row})
			}
			if partition > 0 {
				require.NoError(t, p.Restore(rows, store.Position{}, false))
			}
			s.views = append(s.views, store.CopyView(p, store.RowsByKey(0), store.Progress{}, 0))
		}
		handlers = append(handlers, web.Handler{Stores: s, Router: query.Local{Stores: s, Holder: s}, MaxConcurrent: 1}.Mux())
	}
	return handlers
}

func getStore(h http.Handler, route, parameters string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/stores/s/"+route, nil)
	r.URL.RawQuery = parameters
	h.ServeHTTP(w, r)
	return w
}

// listRanks follows all pages. It returns the ranks by partition, and the key parameter that a client derives for each rank.
func listRanks(t *testing.T, h http.Handler, p url.Values) (ranks [3][]int, keys map[int]string) {
	for keys = map[int]string{}; ; {
		var page struct {
			Rows []struct {
				Key   json.RawMessage
				Value int
			}
			Next string
		}
		w := getStore(h, "rows", p.Encode())
		require.Equal(t, http.StatusOK, w.Code, "%v: %s", p, w.Body)
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &page))
		for _, row := range page.Rows {
			text := string(row.Key)
			if row.Key[0] == '"' {
				require.NoError(t, json.Unmarshal(row.Key, &text))
			}
			ranks[row.Value/100], keys[row.Value%100] = append(ranks[row.Value/100], row.Value%100), text
		}
		if page.Next == "" {
			return ranks, keys
		}
		p.Set("page", page.Next)
	}
}

func TestListedKeysWorkAsLookupsBoundsAndCursors(t *testing.T) {
	kinds := keyKinds(t)
	for i, h := range serveKinds(t, kinds) {
		t.Run(kinds[i].name, func(t *testing.T) {
			n := len(kinds[i].keys)
			ranks, keys := listRanks(t, h, url.Values{"limit": {"1"}})
			require.Len(t, keys, n)
			require.Len(t, slices.Concat(ranks[:]...), 2*n)
			for rank, key := range keys {
				require.Contains(t, getStore(h, "row", "key="+url.QueryEscape(key)).Body.String(), fmt.Sprintf(`"value":%d,`, 100+rank), key)
			}
			rng := rand.New(rand.NewPCG(1, uint64(i)))
			for from := -1; from < n; from++ { // -1 and n are open bounds
				for to := 0; to <= n && to-from <= n; to++ {
					p := url.Values{"limit": {strconv.Itoa(1 + rng.IntN(4))}}
					for name, rank := range map[string]int{"from": from, "to": to} {
						if key, ok := keys[rank]; ok {
							p.Set(name, key)
						}
					}
					var want []int
					for rank := max(from, 0); rank < to; rank++ {
						want = append(want, rank)
					}
					got, _ := listRanks(t, h, p)
					require.Equal(t, [3][]int{nil, want, want}, got, p)
				}
			}
		})
	}
}

func TestKeysAreListedInReadableForm(t *testing.T) {
	var listed string
	for _, h := range serveKinds(t, keyKinds(t)) {
		listed += getStore(h, "rows", "page=AAAAAQ").Body.String()
	}
	for _, key := range []string{
		`"NaN"`, `"-Infinity"`, `""`, `{"Name":"b","Score":"NaN"}`, `1267650600228229401496703205376`, `"weir:base64:_w"`,
		`{"Key":"a","Span":{"start":"1970-01-01T00:00:00.000Z","end":"1970-01-01T00:00:00.005Z"}}`,
	} {
		require.Contains(t, listed, `"key":`+key)
	}
	require.Contains(t, listed, `"key_display":{"Name":"a","Score":1}`)
}

// The first byte selects the kind of key, and the rest is the query string.
func FuzzQueryParameters(f *testing.F) {
	handlers := serveKinds(f, keyKinds(f))
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		if len(data) == 0 {
			return
		}
		for _, route := range []string{"row", "rows"} {
			w := getStore(handlers[int(data[0])%len(handlers)], route, string(data[1:]))
			require.Contains(t, []int{http.StatusOK, http.StatusBadRequest}, w.Code, w.Body)
			require.True(t, json.Valid(w.Body.Bytes()))
		}
	}, []byte("\x00key=weir:base64:_w&after=t/0/1"), []byte("\x05from=-1&to=NaN&page=AQ"), []byte("\x09from=1&limit=1&page=_wEJ"),
		[]byte("\x12key={\"Name\":\"a\"}"), []byte("\x00page=gAAAAQ"))
}
