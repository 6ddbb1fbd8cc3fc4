package streamtest

import (
	"context"
	"errors"
	"net/http"

	"github.com/weirstream/weir/internal/runtime/queryservice/web"
)

// appRuntime replaces the engine in the app that Driver.App returns.
type appRuntime struct{ d *Driver }

// Run implements hooks.Runtime.
func (appRuntime) Run(context.Context, bool) error {
	return errors.New("streamtest: cannot run the app returned by Driver.App, which is simulated; use Topology.Build to create " +
		"an app that connects to Kafka")
}

// Leave implements hooks.Runtime. There is no consumer group to leave.
func (appRuntime) Leave() {}

// Healthy implements hooks.Runtime.
func (r appRuntime) Healthy() error {
	r.d.serving.Lock()
	defer r.d.serving.Unlock()
	return r.d.stopped
}

// Ready implements hooks.Runtime.
func (r appRuntime) Ready() error {
	r.d.serving.Lock()
	defer r.d.serving.Unlock()
	return errors.Join(r.d.stopped, r.d.blocked())
}

// QueryHandler implements hooks.Runtime.
func (r appRuntime) QueryHandler() http.Handler {
	mux := web.Handler{Stores: queryBackend(r), Router: queryBackend(r), MaxConcurrent: 1}.Mux()
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		r.d.serving.Lock()
		defer r.d.serving.Unlock()
		mux.ServeHTTP(w, request)
	})
}
