// Package web answers questions about an app's state in JSON, for programs in other languages. docs/queries.md describes it.
package web

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
)

// A Handler answers what the Router can find out.
type Handler struct {
	Stores  query.Stores
	Router  query.Router
	AtATime int // how many questions; others are refused at once
}

// Mux returns the routes.
func (h Handler) Mux() http.Handler {
	mux := http.NewServeMux()
	places := make(chan struct{}, h.AtATime)
	handle := func(pattern string, answer func(*http.Request) (any, error)) {
		mux.HandleFunc("GET "+pattern, func(w http.ResponseWriter, r *http.Request) {
			select {
			case places <- struct{}{}:
				defer func() { <-places }()
				shown, err := answer(r)
				write(w, shown, err)
			default:
				write(w, nil, fmt.Errorf("%w: this instance answers %d", route.ErrBusy, h.AtATime))
			}
		})
	}
	handle("/stores", h.stores)
	handle("/stores/{store}/row", h.row)
	handle("/stores/{store}/rows", h.rows)
	handle("/stores/{store}/windows", h.windows)
	handle("/stores/{store}/versions", h.versions)
	handle("/stores/{store}/kept/{piece}", h.kept)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			writeError(w, http.StatusMethodNotAllowed, "method", "state can only be read: ask with GET")
			return
		}
		writeError(w, http.StatusNotFound, "path", "there are /stores, /stores/STORE/row?key=, /stores/STORE/rows, /stores/STORE/windows, "+
			"/stores/STORE/versions?key= and /stores/STORE/kept/NAME")
	})
	return mux
}

// A store is how one is listed.
type store struct {
	Name       string   `json:"name"`
	Partitions int32    `json:"partitions"`
	Routes     []string `json:"routes"`
	Refuses    string   `json:"refuses,omitempty"` // why it has none
}

func (h Handler) stores(*http.Request) (any, error) {
	all, err := h.Stores.Stores()
	list := []store{}
	for _, s := range all {
		shown := store{Name: s.Name, Partitions: s.Partitions, Routes: []string{}, Refuses: s.Refuses}
		for _, name := range slices.Sorted(maps.Keys(s.Pieces)) {
			shown.Routes = append(shown.Routes, "kept/"+name)
		}
		for _, k := range s.Kinds {
			if r := routes[k]; r != "" && !slices.Contains(shown.Routes, r) {
				shown.Routes = append(shown.Routes, r)
			}
		}
		list = append(list, shown)
	}
	return struct {
		Stores []store `json:"stores"`
	}{list}, err
}

var routes = map[query.Kind]string{
	query.Get: "row", query.Range: "rows", query.Windows: "windows", query.All: "windows", query.Versions: "versions",
}

func (h Handler) row(r *http.Request) (any, error) {
	s, p, err := h.asked(r, "key", "at")
	if err != nil {
		return nil, err
	}
	q := p.request(s.Name, query.Get)
	q.Key = p.oneKey(s)
	if p.Has("at") {
		at := p.time("at", 0)
		q.Kind, q.Start, q.End = query.Versions, at, at+1
	}
	if p.err != nil {
		return nil, p.err
	}
	a, err := h.ask(r, p, q)
	if err != nil {
		return nil, err
	}
	shown := found{Found: len(a.Rows) > 0, AsOf: text(a.AsOf.UnixMilli())}
	if !shown.Found {
		return shown, nil
	}
	one, err := show(s, a.Rows[0])
	shown.row = &one
	return shown, err
}

func (h Handler) rows(r *http.Request) (any, error) {
	s, p, err := h.asked(r, "from", "to", "limit", "page")
	if err != nil {
		return nil, err
	}
	q := p.request(s.Name, query.Range)
	q.From, q.To = p.key(s, "from"), p.key(s, "to")
	return h.list(r, s, p, q)
}

func (h Handler) windows(r *http.Request) (any, error) {
	s, p, err := h.asked(r, "key", "start", "end", "limit", "page")
	if err != nil {
		return nil, err
	}
	q := p.request(s.Name, query.All)
	if p.Has("key") {
		q.Kind, q.Key = query.Windows, p.key(s, "key")
	}
	q.Start, q.End = p.time("start", math.MinInt64), p.time("end", math.MaxInt64)
	return h.list(r, s, p, q)
}

func (h Handler) versions(r *http.Request) (any, error) {
	s, p, err := h.asked(r, "key", "start", "end", "limit", "page")
	if err != nil {
		return nil, err
	}
	q := p.request(s.Name, query.Versions)
	q.Key, q.Start, q.End = p.oneKey(s), p.time("start", math.MinInt64), p.time("end", math.MaxInt64)
	return h.list(r, s, p, q)
}

// kept answers for what a processor keeps: for a key, or for all that share it.
func (h Handler) kept(r *http.Request) (any, error) {
	s, p, err := h.asked(r, "key", "entry", "from", "to", "limit", "page")
	if err != nil {
		return nil, err
	}
	q := p.request(s.Name, query.TaskEntries)
	q.Piece = r.PathValue("piece")
	if p.Has("key") {
		q.Kind = query.Entries
	}
	if err := s.Check(q); err != nil {
		return nil, err
	}
	if q.Kind == query.Entries {
		q.Key = p.key(s, "key")
	}
	s.Codec = s.Pieces[q.Piece].Codec // of the entries
	q.From, q.To = p.key(s, "from"), p.key(s, "to")
	if p.Has("entry") {
		if q.From != nil || q.To != nil {
			return nil, bad("entry is one, and from and to are a stretch: give one or the other")
		}
		q.From = p.key(s, "entry")
		q.To = append(bytes.Clone(q.From), 0)
	}
	return h.list(r, s, p, q)
}

// asked reads what all questions have in common.
func (h Handler) asked(r *http.Request, known ...string) (query.Store, *parameters, error) {
	s, err := h.Stores.Store(r.PathValue("store"))
	if err != nil {
		return s, nil, err
	}
	p, err := parse(r.URL.RawQuery, append(known, "stale", "after", "wait")...)
	return s, p, err
}

// ask waits for a task that moves, but not for long unless it is to: those who wait take places from others.
func (h Handler) ask(r *http.Request, p *parameters, q query.Request) (query.Answer, error) {
	ctx, cancel := context.WithTimeout(r.Context(), p.wait)
	defer cancel()
	return h.Router.Ask(ctx, q)
}

func (h Handler) list(r *http.Request, s query.Store, p *parameters, q query.Request) (any, error) {
	if p.err != nil {
		return nil, p.err
	}
	a, err := h.askPage(r, s, p, q)
	if err != nil {
		return nil, err
	}
	shown := page{Rows: []row{}, Next: token(a.Next), AsOf: text(a.AsOf.UnixMilli())}
	for _, from := range a.Rows {
		one, err := show(s, from)
		if err != nil {
			return nil, err
		}
		shown.Rows = append(shown.Rows, one)
	}
	return shown, nil
}

// write writes an answer, or an error with the status that fits.
func write(w http.ResponseWriter, shown any, err error) {
	var wrong *badRequest
	switch {
	case err == nil:
		writeJSON(w, http.StatusOK, shown)
	case errors.As(err, &wrong):
		writeError(w, http.StatusBadRequest, "request", err.Error())
	case errors.Is(err, query.ErrRefused):
		writeError(w, http.StatusBadRequest, "refused", err.Error())
	case errors.Is(err, query.ErrUnknownStore):
		writeError(w, http.StatusNotFound, "store", err.Error())
	case errors.Is(err, query.ErrNotReady), errors.Is(err, route.ErrBusy):
		w.Header().Set("Retry-After", "1")
		code := "moving"
		if errors.Is(err, route.ErrBusy) {
			code = "busy"
		}
		writeError(w, http.StatusServiceUnavailable, code, err.Error())
	default:
		writeError(w, http.StatusInternalServerError, "failed", err.Error())
	}
}

func writeError(w http.ResponseWriter, status int, code, text string) {
	writeJSON(w, status, struct {
		Code  string `json:"code"`
		Error string `json:"error"`
	}{code, text})
}

func writeJSON(w http.ResponseWriter, status int, shown any) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(shown); err != nil {
		writeError(w, http.StatusInternalServerError, "failed", "a row cannot be shown as JSON: "+err.Error())
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_, _ = w.Write(b.Bytes()) // who asked may be gone
}
