package web

import (
	"fmt"
	"net/http"

	"github.com/weirstream/weir/internal/runtime/queryservice/route"
)

// OnlyLocal rejects requests whose Host header is not localhost or a loopback address. This prevents a web page in a
// local browser from reading state through DNS rebinding.
func OnlyLocal(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !route.IsLocal(r.Host) {
			writeError(w, http.StatusForbidden, "host", fmt.Sprintf("host %q is not allowed: queries are served only on "+
				"localhost; to allow remote or proxied clients, set Config.QueriesAddress (-queries-address, "+
				"WEIR_QUERIES_ADDRESS)", r.Host))
			return
		}
		next.ServeHTTP(w, r)
	})
}
