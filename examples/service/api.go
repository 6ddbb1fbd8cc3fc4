package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/weirstream/weir/stream"
)

// Limits of a request.
const (
	requestTimeout = 5 * time.Second
	maxBodyBytes   = 4 << 10
	maxShopBytes   = 100
	maxCents       = 1_000_000_000
)

var errInvalid = errors.New("invalid request")

type sendFunc func(ctx context.Context, shop string, o Order) (stream.Origin, error)

type api struct {
	sales *sales
	app   func() *stream.App
	send  sendFunc
}

func newAPI(s *sales, app func() *stream.App, send sendFunc, metrics prometheus.Registerer) http.Handler {
	a, mux := &api{s, app, send}, http.NewServeMux()
	mux.Handle("POST /shops/{shop}/orders", endpoint(a.placeOrder))
	mux.Handle("GET /shops/{shop}/totals", endpoint(a.hourlyTotals))
	if s.products != nil {
		mux.Handle("GET /products/{product}", endpoint(a.productTotal))
	}
	requests := promauto.With(metrics).NewCounterVec(
		prometheus.CounterOpts{Name: "sales_requests_total", Help: "Requests to the API."}, []string{"method", "code"})
	return promhttp.InstrumentHandlerCounter(requests, http.MaxBytesHandler(mux, maxBodyBytes))
}

// A Receipt confirms an order. Queries with its token in the parameter "after" include the order.
type Receipt struct {
	Token string `json:"token"`
}

const tokenFormat = "%d-%d" // partition and offset

func (a *api) placeOrder(ctx context.Context, r *http.Request) (any, error) {
	var o Order
	shop := r.PathValue("shop")
	switch err := json.NewDecoder(r.Body).Decode(&o); {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errInvalid, err)
	case o.ID == "" || o.Product == "" || o.Cents < 1 || o.Cents > maxCents:
		return nil, fmt.Errorf("%w: an order needs an id, a product, and 1 to %d cents", errInvalid, maxCents)
	case len(shop) > maxShopBytes:
		return nil, fmt.Errorf("%w: the name of a shop has at most %d bytes", errInvalid, maxShopBytes)
	}
	at, err := a.send(ctx, shop, o)
	return Receipt{fmt.Sprintf(tokenFormat, at.Partition, at.Offset)}, err
}

// ownWrites returns the orders that the answer to a request must include.
func ownWrites(r *http.Request) (written []stream.Origin, _ error) {
	for _, token := range r.URL.Query()["after"] {
		at := stream.Origin{Topic: orders.Name}
		if _, err := fmt.Sscanf(token+"\n", tokenFormat+"\n", &at.Partition, &at.Offset); err != nil || at.Partition < 0 || at.Offset < 0 {
			return nil, fmt.Errorf("%w: after must be the token of an order", errInvalid)
		}
		written = append(written, at)
	}
	return written, nil
}

// An Hour is the total of a shop in one window.
type Hour struct {
	Start time.Time `json:"start"`
	Total
}

func (a *api) hourlyTotals(ctx context.Context, r *http.Request) (any, error) {
	written, err := ownWrites(r)
	if err != nil {
		return nil, err
	}
	hours := []Hour{}
	windows := a.app().Windows(a.sales.hourly).After(written...)
	for row, err := range windows.Fetch(ctx, r.PathValue("shop"), time.Time{}, time.Time{}) {
		if err != nil {
			return nil, err
		}
		hours = append(hours, Hour{row.Window.Start().UTC(), row.Value})
	}
	return hours, nil
}

func (a *api) productTotal(ctx context.Context, r *http.Request) (any, error) {
	written, err := ownWrites(r)
	if err != nil {
		return nil, err
	}
	total, _, err := a.app().Store(*a.sales.products).After(written...).Get(ctx, r.PathValue("product"))
	return total, err
}

// An endpoint returns the body of a JSON response. Every request may be repeated after status 503.
type endpoint func(context.Context, *http.Request) (any, error)

func (e endpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	switch body, err := e(ctx, r); {
	case err == nil:
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(body) // it fails only if the client has gone
	case errors.Is(err, errInvalid), errors.Is(err, stream.ErrInvalidQuery):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case errors.Is(err, stream.ErrStoreUnavailable), errors.Is(err, stream.ErrAppStopped), ctx.Err() != nil:
		w.Header().Set("Retry-After", "1")
		http.Error(w, "not available now; repeat the request", http.StatusServiceUnavailable)
	default:
		slog.Error("a request has failed", "route", r.Pattern, "error", err)
		http.Error(w, "internal error", http.StatusInternalServerError)
	}
}
