package metrics

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
)

// CountRunFailure counts a run that has ended with an error. reg may be nil. The counter is never unregistered: a run can fail before
// its first scrape, in a process that lives on. It has no instance ID, which a run may not have reached, or may have generated.
func CountRunFailure(reg prometheus.Registerer, app string) {
	if reg == nil {
		return
	}
	counter := newRunFailures(app)
	counter.Inc()
	if registered, ok := errors.AsType[prometheus.AlreadyRegisteredError](reg.Register(counter)); ok {
		if earlier, ok := registered.ExistingCollector.(prometheus.Counter); ok {
			earlier.Inc()
		}
	}
}

func newRunFailures(app string) prometheus.Counter {
	const name = "run_failures_total"
	return prometheus.NewCounter(prometheus.CounterOpts{
		Namespace: "weir", Name: name, Help: find(name).Help, ConstLabels: prometheus.Labels{"app": app},
	})
}
