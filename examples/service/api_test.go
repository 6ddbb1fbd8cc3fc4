package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func newTestAPI(t *testing.T) (*streamtest.Driver, http.Handler) {
	s := newSales(true)
	d, last := streamtest.New(t, s.top), stream.Origin{Topic: orders.Name, Offset: -1}
	send := func(_ context.Context, shop string, o Order) (stream.Origin, error) {
		d.Send(orders, shop, o, noon)
		last.Offset++
		return last, nil
	}
	return d, newAPI(s, d.App, send, prometheus.NewRegistry())
}

func request(h http.Handler, method, target, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(method, target, strings.NewReader(body)))
	return w
}

func TestRepeatedOrderCountsOnce(t *testing.T) {
	d, h := newTestAPI(t)
	request(h, "POST", "/shops/oslo/orders", `{"id":"1","product":"pen","cents":250}`)
	d.CrashAndWipe()
	request(h, "POST", "/shops/oslo/orders", `{"id":"1","product":"pen","cents":250}`)
	totals := request(h, "GET", "/shops/oslo/totals?after=0-1", "")
	require.JSONEq(t, `[{"start":"2026-01-01T12:00:00Z","orders":1,"cents":250}]`, totals.Body.String())
}

func TestProductIsSummedOverShops(t *testing.T) {
	_, h := newTestAPI(t)
	request(h, "POST", "/shops/oslo/orders", `{"id":"1","product":"pen","cents":250}`)
	receipt := request(h, "POST", "/shops/rome/orders", `{"id":"1","product":"pen","cents":100}`)
	require.JSONEq(t, `{"token":"0-1"}`, receipt.Body.String())
	require.JSONEq(t, `{"orders":2,"cents":350}`, request(h, "GET", "/products/pen?after=0-1", "").Body.String())
}

func TestInvalidRequestsChangeNothing(t *testing.T) {
	d, h := newTestAPI(t)
	large := `{"cents":1,"product":"pen","id":"` + strings.Repeat("1", maxBodyBytes) + `"}`
	for _, body := range []string{"", "{", `{"id":"1","product":"pen","cents":-1}`, `{"product":"pen","cents":1}`, large} {
		require.Equal(t, http.StatusBadRequest, request(h, "POST", "/shops/oslo/orders", body).Code, body)
	}
	for _, token := range []string{"", "0", "0-1x", "0--1"} {
		require.Equal(t, http.StatusBadRequest, request(h, "GET", "/shops/oslo/totals?after="+token, "").Code, token)
	}
	require.Empty(t, d.Values(accepted))
}
