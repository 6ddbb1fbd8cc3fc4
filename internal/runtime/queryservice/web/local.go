package web

import (
	"fmt"
	"net/http"

	"github.com/weirstream/weir/internal/runtime/queryservice/route"
)

// OnlyLocal answers who asks this machine by a name of its own. A page that is open in a browser here can have its own
// name lead to this machine, and could then read state as if it came from the page's server.
func OnlyLocal(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !route.IsLocal(r.Host) {
			writeError(w, http.StatusForbidden, "host", fmt.Sprintf("asked as %q: only programs on this machine are answered, "+
				"as localhost. Where others may ask, through a proxy too, set Config.QueriesAddress (-queries-address, WEIR_QUERIES_ADDRESS)", r.Host))
			return
		}
		next.ServeHTTP(w, r)
	})
}
