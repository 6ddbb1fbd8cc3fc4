package web

import (
	"context"
	"net/http"
)

// Tasks returns the handler of the /tasks route, which responds with the result of report.
func Tasks(report func(ctx context.Context, onlyLocal bool) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p, err := parse(r.URL.RawQuery, "local")
		if err == nil && p.Has("local") && p.Get("local") != "true" && p.Get("local") != "false" {
			p.fail("local", "true or false")
			err = p.err
		}
		var body any
		if err == nil {
			body, err = report(r.Context(), p.Get("local") == "true")
		}
		write(r.Context(), w, body, err)
	})
}

// Job returns the handler of the /job route, which responds with the result of describe.
func Job(describe func() any) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { write(r.Context(), w, describe(), nil) })
}

// Locate returns the handler of the /locate route, which responds with the result of locate.
func Locate(locate func(store, key string) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p, err := parse(r.URL.RawQuery, "store", "key")
		var body any
		switch {
		case err != nil:
		case !p.Has("store") || !p.Has("key"):
			err = badRequestf("this route requires the parameters store and key")
		default:
			body, err = locate(p.Get("store"), p.Get("key"))
		}
		write(r.Context(), w, body, err)
	})
}
