package console

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
)

//go:embed assets
var assets embed.FS

// DefaultAddress selects a free port.
const DefaultAddress = "127.0.0.1:0"

// policy allows only the console's own files. Trusted Types without any policy make the browser refuse to parse a string as HTML.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " +
	"form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

const (
	requestTimeout = time.Minute
	maxRequests    = 16 // concurrent API requests; some start the job's binary
)

// CheckAddress rejects an address that other machines could reach.
func CheckAddress(address string) error {
	if _, _, err := net.SplitHostPort(address); err != nil || !route.IsLocal(address) {
		return fmt.Errorf("%q is not a loopback host:port such as localhost:8070; the console has no login, so use ssh -L to reach it "+
			"from another machine", address)
	}
	return nil
}

// Server is a running console.
type Server struct {
	URL string

	http   *http.Server
	failed chan error
}

// Start serves h on a loopback address until Close is called.
func Start(address string, h http.Handler) (*Server, error) {
	if err := CheckAddress(address); err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("cannot serve the console on %s: %w", address, err)
	}
	s := &Server{URL: "http://" + l.Addr().String(), failed: make(chan error, 1), http: &http.Server{
		Handler: h, ReadHeaderTimeout: 5 * time.Second, WriteTimeout: 2 * requestTimeout, IdleTimeout: 2 * time.Minute,
	}}
	go func() { s.failed <- s.http.Serve(l) }()
	return s, nil
}

// Close stops the server and cancels its requests.
func (s *Server) Close() { _ = s.http.Close() }

// Handler returns the page and its API. savepoints is the location of the job's savepoints, or empty.
func Handler(m *monitor.Monitor, savepoints string) http.Handler {
	a := &api{Monitor: m, savepointsAt: savepoints, diagram: newDiagram(m.Topology)}
	mux := http.NewServeMux()
	for path, file := range map[string]struct{ name, kind string }{
		"/{$}":         {"index.html", "text/html"},
		"/console.css": {"console.css", "text/css"},
		"/console.js":  {"console.js", "text/javascript"},
		"/dom.js":      {"dom.js", "text/javascript"},
		"/topology.js": {"topology.js", "text/javascript"},
		"/panels.js":   {"panels.js", "text/javascript"},
		"/icon.svg":    {"icon.svg", "image/svg+xml"},
	} {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", file.kind+"; charset=utf-8") // the machine's MIME table may be wrong
			http.ServeFileFS(w, r, assets, "assets/"+file.name)
		})
	}
	slots := make(chan struct{}, maxRequests)
	for name, serve := range map[string]func(context.Context, url.Values) (any, error){
		"job": a.job, "live": a.live, "why": a.why, "rows": a.rows, "dead-letters": a.deadLetters, "savepoints": a.savepoints,
		"stuck-sagas": a.stuckSagas, "deployment": a.deployment,
	} {
		mux.Handle("GET /api/"+name, endpoint(slots, serve))
	}
	return protect(mux)
}

// protect keeps other web pages from reading the console through DNS rebinding, and from triggering its requests.
func protect(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		switch site := r.Header.Get("Sec-Fetch-Site"); {
		case !route.IsLocal(r.Host):
			writeError(w, http.StatusForbidden, fmt.Sprintf("host %q is not allowed: open the console as localhost", r.Host))
		case r.URL.Path != "/" && site != "" && site != "same-origin" && site != "none":
			writeError(w, http.StatusForbidden, "requests from other sites are not allowed")
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// badRequest marks an invalid parameter.
type badRequest struct{ error }

func endpoint(slots chan struct{}, serve func(context.Context, url.Values) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			writeError(w, http.StatusServiceUnavailable, "the console has too many requests in progress; close some of its tabs")
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		body, err := serve(ctx, r.URL.Query())
		switch err.(type) {
		case nil:
			writeJSON(w, http.StatusOK, body)
		case badRequest:
			writeError(w, http.StatusBadRequest, err.Error())
		default:
			writeError(w, http.StatusBadGateway, err.Error())
		}
	})
}

func writeError(w http.ResponseWriter, status int, text string) {
	writeJSON(w, status, map[string]string{"error": text})
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	text, err := json.Marshal(body)
	if err != nil {
		writeError(w, http.StatusInternalServerError, "cannot encode the response as JSON: "+err.Error())
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(text) // the browser may have disconnected
}
