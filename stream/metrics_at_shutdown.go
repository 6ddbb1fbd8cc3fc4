package stream

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// finalMetricsRegistry writes all metrics to file, if it is set, just before the app unregisters them on shutdown. Only
// then do they have their final values.
type finalMetricsRegistry struct {
	*prometheus.Registry
	file string
	once sync.Once
}

// Unregister implements prometheus.Registerer.
func (l *finalMetricsRegistry) Unregister(c prometheus.Collector) bool {
	if l.file != "" {
		l.once.Do(func() { _ = prometheus.WriteToTextfile(l.file, l.Registry) }) // best effort
	}
	return l.Registry.Unregister(c)
}
