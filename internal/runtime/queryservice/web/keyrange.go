package web

import (
	"net/http"

	"github.com/weirstream/weir/internal/query"
)

// queryPage fetches one page of rows. Range bounds follow the order of the keys, which may differ from byte order.
func (h Handler) queryPage(r *http.Request, s query.Store, p *parameters, q query.Request) (query.Result, error) {
	if !p.Has("from") && !p.Has("to") {
		return h.query(r, p, q)
	}
	keys, err := s.Codec.KeyOrder().BetweenEncoded(q.From, q.To)
	if err != nil {
		return query.Result{}, err
	}
	return keys.Page(r.Context(), q, q.Limit, func(q query.Request) (query.Result, error) { return h.query(r, p, q) })
}
