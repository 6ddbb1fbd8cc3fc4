package queryservice

import (
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/runtime/queryservice/access"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
)

// guard authenticates the requests to one endpoint of the query port, and limits how many each client has in progress.
type guard struct {
	credentials *access.Credentials
	limit       int
	refuse      func(http.ResponseWriter, error) // writes an error in the endpoint's format
	clients     http.Handler
	peers       http.Handler // for callers with a peer token
	warnings    *warnings

	mu     sync.Mutex
	active map[string]*clientLoad // by Caller.Name, only while a request is in progress; guarded by mu
}

// clientLoad is the work in progress for one client.
type clientLoad struct {
	requests int
	// forwards has one element per request to another instance. One query can search many partitions at once, so
	// without this limit a client could fill the slots of other instances.
	forwards chan struct{}
}

func (g *guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	caller, err := g.credentials.Authenticate(r)
	if err != nil {
		g.warnings.log("refused a request to the query port", "client", caller.Name, "error", err)
		w.Header().Set("Connection", "close") // otherwise net/http would first wait for the request body
		g.refuse(w, err)
		return
	}
	if caller.Tolerated != nil {
		g.warnings.log("served a query that will be refused without queries-optional", "client", caller.Name, "error", caller.Tolerated)
	}
	load := g.enter(caller.Name)
	if load == nil {
		g.refuse(w, fmt.Errorf("%w: the limit per client is %d (queries-client-limit)", route.ErrBusy, g.limit))
		return
	}
	defer g.leave(caller.Name)
	next := g.clients
	if caller.IsPeer {
		next = g.peers
	}
	next.ServeHTTP(w, r.WithContext(route.WithForwardSlots(r.Context(), load.forwards)))
}

// enter counts a request. It returns nil if the client has reached its limit.
func (g *guard) enter(client string) *clientLoad {
	g.mu.Lock()
	defer g.mu.Unlock()
	load := g.active[client]
	if load == nil {
		load = &clientLoad{forwards: make(chan struct{}, g.limit)}
		g.active[client] = load
	}
	if load.requests == g.limit {
		return nil
	}
	load.requests++
	return load
}

func (g *guard) leave(client string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.active[client].requests--; g.active[client].requests == 0 {
		delete(g.active, client)
	}
}

// warningInterval is the minimum time between two warnings with the same message.
const warningInterval = time.Minute

// warnings logs what clients cause, at a rate that they cannot raise.
type warnings struct {
	to *slog.Logger

	mu   sync.Mutex
	last map[string]time.Time // by message; guarded by mu
}

func (w *warnings) log(message string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.last[message]) >= warningInterval {
		w.last[message] = time.Now()
		w.to.Warn(message, args...)
	}
}
