package web

import (
	"net/http"

	"github.com/weirstream/weir/internal/query"
)

// askPage asks for a page of a list. Bounds are compared as keys, which may differ from the order of their bytes.
func (h Handler) askPage(r *http.Request, s query.Store, p *parameters, q query.Request) (query.Answer, error) {
	if !p.Has("from") && !p.Has("to") {
		return h.ask(r, p, q)
	}
	keys, err := s.Codec.KeyOrder().BetweenEncoded(q.From, q.To)
	if err != nil {
		return query.Answer{}, err
	}
	return keys.Page(q, q.Limit, func(q query.Request) (query.Answer, error) { return h.ask(r, p, q) })
}
