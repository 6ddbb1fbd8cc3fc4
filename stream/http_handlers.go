package stream

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/internal/runtime/standalone"
)

// Handler returns an HTTP handler for health checks and metrics. It may be used before, during and after Run.
//
//   - /healthz is the liveness probe. It returns 200 as long as the app can recover by itself, and 503 with the
//     problem if a restart is needed: the state disk has failed, Run has returned an error or hangs during shutdown, or
//     a worker has been stuck for 30 minutes, for example in a user function.
//   - /readyz is the readiness probe. It returns 200 if all tasks of this instance are running. Otherwise it
//     returns 503 with the restore progress, or with the task, worker or sink that is stuck and the kind of problem.
//   - /metrics serves the Prometheus metrics from gather.
//
// The routes have no authentication, so they omit the errors of serdes, user functions and databases. The log and [App.Ready] have those.
func (a *App) Handler(gather prometheus.Gatherer) http.Handler {
	return standalone.Handler(a.engine.Healthy, a.Ready, gather)
}

// QueryHandler returns the HTTP handler of the JSON API for interactive queries. It forwards each query to the instance
// that has the state. Use it to mount the API in your own server. It exposes the stores of Config.QueriesStores, but
// leaves authentication and limits per client to that server. See docs/reference/queries.md for the routes.
func (a *App) QueryHandler() http.Handler { return a.engine.QueryHandler() }
