package streamtest

import (
	"context"
	"errors"
	"net/http"

	"github.com/weirstream/weir/internal/runtime/queryservice/web"
)

// appRuntime replaces the engine in the app that Driver.App returns.
type appRuntime struct{ d *Driver }

// Run implements seam.Runtime.
func (appRuntime) Run(context.Context, bool) error {
	return errors.New("streamtest: the Driver runs this app; use Topology.Build for one that connects to Kafka")
}

// Leave implements seam.Runtime. There is no consumer group to leave.
func (appRuntime) Leave() {}

// Healthy implements seam.Runtime.
func (r appRuntime) Healthy() error {
	r.d.serving.Lock()
	defer r.d.serving.Unlock()
	return r.d.stopped
}

// Ready implements seam.Runtime.
func (r appRuntime) Ready() error {
	r.d.serving.Lock()
	defer r.d.serving.Unlock()
	return errors.Join(r.d.stopped, r.d.blocked())
}

// Answers implements seam.Runtime.
func (r appRuntime) Answers() http.Handler {
	mux := web.Handler{Stores: holder(r), Router: holder(r), AtATime: 1}.Mux()
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		r.d.serving.Lock()
		defer r.d.serving.Unlock()
		mux.ServeHTTP(w, request)
	})
}
