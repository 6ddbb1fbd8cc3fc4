package web

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
	"github.com/weirstream/weir/window"
)

// app is a fake Router and Stores. It returns a preset result and records the last request.
type app struct {
	result      query.Result
	err         error
	lastRequest query.Request
}

func (a *app) Stores() ([]query.Store, error) {
	return []query.Store{
		{Name: "counts", Partitions: 4, Kinds: []query.Kind{query.Get, query.Range}, Codec: textCodec{}},
		{Name: "hours", Partitions: 4, Kinds: []query.Kind{query.Windows, query.All}, Codec: textCodec{}},
		{Name: "pairs", Partitions: 4, RejectReason: "it holds what waits for a join"},
	}, nil
}

func (a *app) Store(name string) (query.Store, error) {
	all, _ := a.Stores()
	for _, s := range all {
		if s.Name == name {
			return s, nil
		}
	}
	return query.Store{}, fmt.Errorf("store %q: %w", name, query.ErrUnknownStore)
}

func (a *app) Query(_ context.Context, r query.Request) (query.Result, error) {
	a.lastRequest = r
	return a.result, a.err
}

// textCodec decodes strings. Special inputs produce errors, or values that JSON cannot represent.
type textCodec struct{}

func (textCodec) ParseKey(text string) ([]byte, error) {
	if text == "bad" {
		return nil, errors.New("it is bad")
	}
	return []byte(text), nil
}
func (textCodec) Key(key []byte) (any, error) { return string(key), nil }
func (textCodec) KeyOrder() query.KeyOrder    { return query.KeyOrder{} }
func (textCodec) Value(value []byte) (any, error) {
	switch string(value) {
	case "NaN":
		return math.NaN(), nil
	case "unrenderable":
		return json.RawMessage("{"), nil
	case "broken":
		return nil, errors.New("it is cut off")
	}
	return string(value), nil
}

func serve(t testing.TB, a *app) string {
	server := httptest.NewServer(Handler{Stores: a, Router: a, MaxConcurrent: 4}.Mux())
	t.Cleanup(server.Close)
	return server.URL
}

// getJSON sends a GET request and returns the status and the decoded body.
func getJSON(t require.TestingT, url string) (int, map[string]any) {
	resp, err := http.Get(url)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	var got map[string]any
	require.NoError(t, json.Unmarshal(text, &got), "%s: %s", url, text)
	require.Equal(t, "application/json", resp.Header.Get("Content-Type"))
	require.Equal(t, resp.StatusCode == http.StatusServiceUnavailable, resp.Header.Get("Retry-After") == "1")
	return resp.StatusCode, got
}

func TestRoutesTranslateRequestsAndResults(t *testing.T) {
	a := &app{result: query.Result{AsOf: time.UnixMilli(1_700_000_000_250),
		Rows: []query.Row{{Key: []byte("JFK"), Value: []byte("<7>"), Time: 1}}}}
	base := serve(t, a)
	status, got := getJSON(t, base+"/stores/counts/row?key=JFK&stale=10s&after=flights/2/17&after=flights/0/9")
	require.Equal(t, http.StatusOK, status)
	require.Equal(t, map[string]any{"found": true, "key": "JFK", "value": "<7>", "time": "1970-01-01T00:00:00.001Z",
		"as_of": "2023-11-14T22:13:20.250Z"}, got)
	require.Equal(t, query.Request{Store: "counts", Kind: query.Get, Key: []byte("JFK"), Limit: defaultLimit, Stale: 10 * time.Second,
		After: []query.Offset{{Topic: "flights", Partition: 2, Offset: 17}, {Topic: "flights", Offset: 9}}}, a.lastRequest)

	a.result.Rows[0].Window, a.result.Next = window.Millis(0, 3_600_000), []byte{0, 255}
	_, got = getJSON(t, base+"/stores/hours/windows?key=JFK&start=1970-01-01T01:00:00%2B01:00&end=3600000&limit=1")
	require.Equal(t, map[string]any{"as_of": "2023-11-14T22:13:20.250Z", "next": "AP8", "rows": []any{map[string]any{
		"key": "JFK", "start": "1970-01-01T00:00:00.000Z", "end": "1970-01-01T01:00:00.000Z", "value": "<7>", "time": "1970-01-01T00:00:00.001Z",
	}}}, got)
	require.Equal(t, query.Request{Store: "hours", Kind: query.Windows, Key: []byte("JFK"), End: 3_600_000, Limit: 1}, a.lastRequest)
	getJSON(t, base+"/stores/hours/windows?page=AP8")
	require.Equal(t, query.Request{Store: "hours", Kind: query.All, Start: math.MinInt64, End: math.MaxInt64, Limit: defaultLimit,
		Page: []byte{0, 255}}, a.lastRequest)
	getJSON(t, base+"/stores/counts/rows?from=A")
	require.Equal(t, query.Request{Store: "counts", Kind: query.Range, From: []byte("A"), Limit: defaultLimit}, a.lastRequest)

	a.result.Rows, a.result.Next = nil, nil
	_, got = getJSON(t, base+"/stores/counts/row?key=LGA")
	require.Equal(t, map[string]any{"found": false, "as_of": "2023-11-14T22:13:20.250Z"}, got)
	_, got = getJSON(t, base+"/stores/counts/rows")
	require.Equal(t, []any{}, got["rows"])
	_, got = getJSON(t, base+"/stores")
	require.Equal(t, []any{"windows"}, got["stores"].([]any)[1].(map[string]any)["routes"])
}

// Any text can be a key.
func TestKeysInURLs(t *testing.T) {
	a := &app{}
	base := serve(t, a)
	check := func(t require.TestingT, key string) {
		status, got := getJSON(t, base+"/stores/counts/row?key="+url.QueryEscape(key))
		if key == "bad" {
			return
		}
		require.Equal(t, http.StatusOK, status, "%q: %v", key, got)
		require.True(t, a.lastRequest.Key != nil && bytes.Equal([]byte(key), a.lastRequest.Key), "%q became %q", key, a.lastRequest.Key)
	}
	for _, key := range []string{"", "/", "..", "%", "%2F", "a/b?c=d&e#f", "a+b c", "Zoë 🛫", "\x00\xff", ";"} {
		check(t, key)
	}
	rapid.Check(t, func(t *rapid.T) { check(t, rapid.String().Draw(t, "key")) })
}

func TestErrorResponses(t *testing.T) {
	a := &app{}
	base := serve(t, a)
	for path, want := range map[string]string{
		"/stores/counts/row":                     "400 request missing parameter key",
		"/stores/counts/row?key=bad":             `400 request key is "bad", which is not a valid key for store counts: it is bad`,
		"/stores/counts/row?key=a&key=b":         "400 request key is given 2 times",
		"/stores/counts/row?key=a&limit=5":       `400 request unknown parameter "limit"`,
		"/stores/counts/row?key=%zz":             "400 request the query string is not correctly URL-encoded",
		"/stores/counts/row?key=a&stale=-1s":     `400 request stale is "-1s": it must be a duration`,
		"/stores/counts/row?key=a&after=b/c":     `400 request after is "b/c": it must be topic/partition/offset`,
		"/stores/counts/row?key=a&wait=1m":       `400 request wait is "1m": it must be a duration up to 30s`,
		"/stores/counts/rows?limit=1001":         `400 request limit is "1001": it must be a number of rows from 1 to 1000`,
		"/stores/counts/rows?limit=0":            `400 request limit is "0"`,
		"/stores/counts/rows?page=*":             `400 request page is "*": it must be the next cursor of a previous response`,
		"/stores/hours/windows?start=yesterday":  `400 request start is "yesterday": it must be a time, such as 2026-01-31T08:00:00Z`,
		"/stores/count/row?key=a":                `404 store store "count": no such store`,
		"/store":                                 "404 path unknown path; use /stores, ",
		"/stores/counts/row/a?key=a":             "404 path unknown path; use /stores, ",
		"/stores/counts/rows?from=a&from=b&to=c": "400 request from is given 2 times",
	} {
		status, got := getJSON(t, base+path)
		summary := fmt.Sprint(status, " ", got["code"], " ", got["error"])
		require.True(t, strings.HasPrefix(summary, want), "%s: %s", path, summary)
	}
	resp, err := http.Post(base+"/stores/counts/row?key=a", "application/json", nil)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusMethodNotAllowed, resp.StatusCode)
	for _, c := range []struct {
		err  error
		want string
	}{
		{&route.UnavailableError{Store: "counts", Partition: 3, Cause: query.ErrNotLocal}, "503 moving partition 3 of store counts is moving"},
		{fmt.Errorf("a: %w", route.ErrBusy), "503 busy a: too many"},
		{fmt.Errorf("%w: %w", query.ErrNotReady, query.ErrNoMemory), "503 busy the store is not ready: the responses to other queries"},
		{fmt.Errorf("a: %w", query.ErrRejected), "400 refused a: "},
		{errors.New("other"), "500 failed other"},
	} {
		a.err = c.err
		status, got := getJSON(t, base+"/stores/counts/row?key=a")
		require.True(t, strings.HasPrefix(fmt.Sprint(status, " ", got["code"], " ", got["error"]), c.want), "%v", got)
	}
	a.err = nil
	a.result.Rows = []query.Row{{Key: []byte("k"), Value: []byte("broken")}}
	status, got := getJSON(t, base+"/stores/counts/row?key=k")
	require.Equal(t, http.StatusInternalServerError, status)
	require.Contains(t, got["error"], "store counts: the value of key k cannot be decoded: it is cut off")
}

// A value that cannot be rendered fails its own row only.
func TestUnrenderableValueKeepsPage(t *testing.T) {
	a := &app{result: query.Result{Rows: []query.Row{{Value: []byte("NaN")}, {Value: []byte("unrenderable")}}}}
	status, got := getJSON(t, serve(t, a)+"/stores/counts/rows")
	require.Equal(t, http.StatusOK, status)
	rows := got["rows"].([]any)
	require.Equal(t, "NaN", rows[0].(map[string]any)["value"])
	require.Nil(t, rows[1].(map[string]any)["value"])
	require.Contains(t, rows[1].(map[string]any)["error"], "cannot be rendered as JSON")
}

// The Host check protects against DNS rebinding.
func TestOnlyLocalRejectsForeignHost(t *testing.T) {
	server := httptest.NewServer(OnlyLocal(Handler{Stores: &app{}, Router: &app{}, MaxConcurrent: 4}.Mux()))
	t.Cleanup(server.Close)
	status, _ := getJSON(t, server.URL+"/stores")
	require.Equal(t, http.StatusOK, status)
	req, err := http.NewRequest(http.MethodGet, server.URL+"/stores", nil)
	require.NoError(t, err)
	req.Host = "page.example"
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusForbidden, resp.StatusCode)
}

func TestConcurrencyLimitRejectsQueries(t *testing.T) {
	a := &app{}
	server := httptest.NewServer(Handler{Stores: a, Router: a, MaxConcurrent: 0}.Mux())
	t.Cleanup(server.Close)
	status, got := getJSON(t, server.URL+"/stores/counts/row?key=a")
	require.Equal(t, http.StatusServiceUnavailable, status)
	require.Equal(t, "busy", got["code"])
}
