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
		write(w, body, err)
	})
}
