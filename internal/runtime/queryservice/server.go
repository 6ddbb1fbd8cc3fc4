package queryservice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/queryservice/access"
	"github.com/weirstream/weir/internal/runtime/queryservice/route"
	"github.com/weirstream/weir/internal/runtime/queryservice/web"
)

const (
	maxConcurrentQueries = 1024        // applies separately to HTTP clients and to other instances
	shutdownTimeout      = time.Second // grace period for running queries
)

// Limits per client. A larger Config.ClientLimit raises the other two.
const (
	defaultClientLimit = maxConcurrentQueries / 4
	// forwardedLimit applies to the forwarded queries from one instance, which acts for many clients.
	forwardedLimit  = maxConcurrentQueries * 3 / 4
	connectionLimit = 2 * maxConcurrentQueries // per IP address, including idle connections
)

// maxURLBytes bounds the request line and headers. Keys and cursors are part of the URL.
const maxURLBytes = 1 << 20

// Handler returns the JSON query API for the exposed stores, without authentication.
func (s *Service) Handler() http.Handler {
	return web.Handler{Stores: exposedStores{s}, Router: s.router, MaxConcurrent: maxConcurrentQueries}.Mux()
}

// Address returns the address to advertise to other instances, or "" if there is no query server. Call it after Start.
func (s *Service) Address() string { return s.address }

// LoadCredentials reads the certificates and tokens of the query port, if there is one. The warning, if not nil, describes
// a problem that does not prevent startup.
func (s *Service) LoadCredentials() (warning, err error) {
	if s.cfg.Address == nil {
		return nil, nil
	}
	if err := s.credentials.Load(); err != nil {
		return nil, fmt.Errorf("cannot secure the query port: %w", err)
	}
	if s.credentials.CannotAuthenticateToPeers() {
		warning = remedy.NewProblem("queries-tls-cert does not allow client authentication, so queries forwarded to other instances fail "+
			"where queries-client-ca is enforced", "use a certificate with the extended key usages serverAuth and clientAuth, or set queries-token")
	}
	return warning, nil
}

// listen opens the query port. The warning is that of LoadCredentials.
func (s *Service) listen() (listener net.Listener, warning, err error) {
	if warning, err = s.LoadCredentials(); err != nil {
		return nil, nil, err
	}
	if listener, err = net.Listen("tcp", s.cfg.Address.Listen); err != nil {
		return nil, nil, fmt.Errorf("cannot listen for queries on %s; choose another address (Config.Queries, -queries or WEIR_QUERIES): %w",
			s.cfg.Address.Listen, err)
	}
	return listener, warning, nil
}

// CheckPort returns the error that Start would return now. It closes the port again, because clients would wait on one that is not served.
func (s *Service) CheckPort() error {
	if s.cfg.Address == nil {
		return nil
	}
	listener, _, err := s.listen()
	if err != nil {
		return err
	}
	return listener.Close()
}

// Start attaches the instance's resources and, if Config.Address is set, serves HTTP clients and other instances until
// stop is called. It must be called once, before Publish.
func (s *Service) Start(res Resources) (stop func(), err error) {
	s.res, s.started = res, time.Now()
	s.metrics.Store(res.Metrics)
	if res.DB != nil {
		s.router.Budget().Add(res.DB.QueryBytes())
	}
	if s.cfg.Address == nil {
		return s.router.Close, nil
	}
	listener, warning, err := s.listen()
	if err != nil {
		return nil, err
	}
	if warning != nil {
		s.cfg.Log.Warn(warning.Error())
	}
	s.address = s.cfg.Address.Advertised(listener.Addr())
	warn := &warnings{to: s.cfg.Log, last: map[string]time.Time{}}
	listener = s.credentials.Listener(listener, max(connectionLimit, 2*s.cfg.ClientLimit), func(address string) {
		warn.log("closed a connection to the query port because the client has too many", "client", address)
	})
	server := &http.Server{
		Handler: s.portHandler(warn), ConnContext: access.ConnContext,
		ReadHeaderTimeout: 5 * time.Second, ReadTimeout: time.Minute, WriteTimeout: time.Minute,
		IdleTimeout: time.Minute, MaxHeaderBytes: maxURLBytes, ErrorLog: slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug),
	}
	s.cfg.Log.Info("serving interactive queries", "at", listener.Addr().String(), "others_ask_at", s.address,
		"tls", s.cfg.Security.ServesTLS(), "authentication", s.cfg.Security.Authenticates())
	warnOfWeakSecurity(&s.cfg, listener.Addr().String())
	go func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			s.cfg.Log.Error("the query server failed; interactive queries are no longer served until you restart this instance",
				"error", err)
		}
	}()
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
		defer cancel()
		if server.Shutdown(ctx) != nil {
			_ = server.Close() // fails the queries that are still running
		}
		s.router.Close()
	}, nil
}

// portHandler returns the handler of the query port: the JSON API, the routes for streamrun, and the endpoint for forwarded queries.
func (s *Service) portHandler(warn *warnings) http.Handler {
	limit := cmp.Or(s.cfg.ClientLimit, defaultClientLimit)
	forwarded := func(stores query.Holder) http.Handler {
		serve := route.Handler(s.cfg.App, s.res.Instance, stores, maxConcurrentQueries)
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			ctx, end := s.router.Budget().Begin(r.Context())
			defer end()
			serve.ServeHTTP(w, r.WithContext(ctx))
		})
	}
	api, mux := s.withOperatorRoutes(s.Handler()), http.NewServeMux()
	mux.Handle("/", &guard{
		credentials: s.credentials, warnings: warn, active: map[string]*clientLoad{},
		limit: limit, refuse: web.Refuse, clients: api, peers: api,
	})
	mux.Handle("POST "+route.Path, &guard{
		credentials: s.credentials, warnings: warn, active: map[string]*clientLoad{},
		limit: max(limit, forwardedLimit), refuse: route.Refuse, clients: forwarded(exposedStores{s}), peers: forwarded(s),
	})
	if s.cfg.Address.OnlyLocal() {
		return web.OnlyLocal(mux)
	}
	return mux
}

// warnOfWeakSecurity logs what the configuration of a port that listens on address leaves open.
func warnOfWeakSecurity(cfg *Config, address string) {
	security := &cfg.Security
	if cfg.Stores != nil && !security.HasPeerToken() {
		cfg.Log.Info("without queries-peer-token, queries in Go fail for a store outside queries-stores if another instance hosts the key")
	}
	if route.IsLocal(address) {
		return
	}
	switch {
	case security.OptionalAuth:
		cfg.Log.Warn("the query port is open beyond loopback without authentication, so anyone who can connect can read its stores; "+
			"remove queries-optional once all instances and clients have credentials", "listen", address)
	case !security.ServesTLS() || security.OptionalTLS:
		cfg.Log.Warn("the query port accepts tokens and sends state in plaintext; set queries-tls-cert and remove queries-optional, "+
			"unless a service mesh encrypts the traffic", "listen", address)
	}
}
