package get

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/queryservice/web"
	"github.com/weirstream/weir/internal/store"
	"github.com/weirstream/weir/window"
)

// fakeApp has a versioned table, a processor store and a global table.
type fakeApp struct{}

func (fakeApp) Stores() ([]query.Store, error) {
	return []query.Store{
		{Name: "prices", Partitions: 4, Kinds: []query.Kind{query.Get, query.Versions, query.Range}, Codec: stringCodec{}},
		{Name: "carts", Partitions: 4, Kinds: []query.Kind{query.Entries, query.TaskEntries}, Codec: stringCodec{},
			Variables: map[string]query.StateVariable{
				"items": {Codec: stringCodec{}}, "owner": {Codec: single{}}, "all": {Codec: stringCodec{}, TaskScoped: true},
			}},
		{Name: "names", Partitions: 1, Kinds: []query.Kind{query.Get, query.Range}, Codec: stringCodec{}},
	}, nil
}

func (a fakeApp) Store(name string) (query.Store, error) {
	all, _ := a.Stores()
	return all[map[string]int{"prices": 0, "carts": 1, "names": 2}[name]], nil
}

// The result echoes fields of the request.
func (fakeApp) Query(_ context.Context, r query.Request) (query.Result, error) {
	row := query.Row{Key: r.Key, Value: []byte("10"), Time: store.NoTime}
	if r.Kind == query.Versions {
		row.Window = window.Millis(max(r.Start, 0), math.MaxInt64)
	}
	if r.Kind == query.Range {
		row.Key = []byte("a row")
	}
	if r.Kind == query.Entries && string(r.Key) == "nobody" {
		return query.Result{}, nil
	}
	if r.Kind == query.Entries || r.Kind == query.TaskEntries {
		row.Key = fmt.Appendf(nil, "%s of %s from %s", r.Piece, r.Key, r.From)
	}
	return query.Result{Rows: []query.Row{row}, AsOf: time.UnixMilli(0)}, nil
}

type stringCodec struct{}

func (stringCodec) ParseKey(text string) ([]byte, error) { return []byte(text), nil }
func (stringCodec) Key(key []byte) (any, error)          { return string(key), nil }
func (stringCodec) KeyOrder() query.KeyOrder             { return query.KeyOrder{} }
func (stringCodec) Value(value []byte) (any, error)      { return string(value), nil }

// single is the codec of a single-value state variable.
type single struct{ stringCodec }

func (single) Key([]byte) (any, error) { return nil, nil }

func TestGet(t *testing.T) {
	server := httptest.NewServer(web.Handler{Stores: fakeApp{}, Router: fakeApp{}, MaxConcurrent: 4}.Mux())
	t.Cleanup(server.Close)
	for args, want := range map[string]string{
		"shop names pen": "10\n",
		"shop names":     "KEY     VALUE\na row   10\n",
		"shop prices":    "KEY     VALUE\na row   10\n",
		"shop prices pen --as-of 1970-01-01T00:00:01Z --json": `{"key":"pen","start":"1970-01-01T00:00:01.000Z","value":"10"}` + "\n",
		"shop prices pen --as-of 5":                           "10\n",
		"shop prices pen --start 5": "KEY   START                      END   VALUE\n" +
			"pen   1970-01-01T00:00:00.005Z   -     10\n",
		"shop prices --start 5":             "listing versions requires a KEY argument",
		"shop names pen --as-of 5":          "store names is not versioned",
		"shop names pen --start 5":          "store names is not windowed",
		"shop prices --as-of 5":             "--as-of requires a KEY argument",
		"shop prices pen --as-of 5 --end 7": "--as-of cannot be combined with --start or --end",
		"shop": "STORE    PARTITIONS   QUERIES\nprices   4            key, versions, range\n" +
			"carts    4            --kept all, --kept items, --kept owner\n" +
			"names    1            key, range\n",
		"shop carts ann --kept items --from pen": "VALUE\nitems of ann from pen   10\n",
		"shop carts ann --kept owner":            "10\n",
		"shop carts --kept all":                  "\nweir:text:all+of++from+ ",
		"shop carts nobody --kept items":         `store carts has no value in state variable items for key "nobody"`,
		"shop carts ann --kept all":              "all of store carts is shared by all keys of a task; query it without a key",
		"shop carts --kept items":                "items of store carts is stored per key; specify a key",
		"shop carts ann":                         "select a state variable with --kept; available variables: all, items, owner",
		"shop names pen --kept items":            "store names does not belong to a custom processor",
	} {
		var out bytes.Buffer
		c := Command()
		c.SetOut(&out)
		c.SetErr(&bytes.Buffer{})
		c.SetArgs(append(strings.Fields(args), "--at", strings.TrimPrefix(server.URL, "http://")))
		if err := c.ExecuteContext(t.Context()); err != nil {
			fmt.Fprint(&out, err)
		}
		assert.Contains(t, out.String(), want, args)
	}
}
