package eventstore

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics returns the collector of the counter weir_projection_events_total, for registration with Prometheus. Its labels are
// aggregate, projection and result:
//
//   - applied: events that [Store.Project] applied for their own record
//   - filled: events that Project applied to fill a gap before a record, or ahead of their record if the projection is Ordered
//   - duplicate: records that Project skipped, because the event was already applied
//   - rebuilt: events that [Store.Rebuild] applied
//
// Rejected records are counted by the app, in weir_records_dropped_total and weir_dead_letters_total.
func (s *Store[S, E]) Metrics() prometheus.Collector { return s.counters }

func newCounters(aggregate string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_projection_events_total", Help: "Events that projections handled, by result: applied, filled, duplicate or rebuilt.",
		ConstLabels: prometheus.Labels{"aggregate": strings.ToValidUTF8(aggregate, "?")},
	}, []string{"projection", "result"})
}

// tally counts the events of one transaction. It is added to the metrics once the transaction has committed.
type tally struct{ applied, filled, duplicate, rebuilt int }

func (t *tally) add(other tally) {
	*t = tally{t.applied + other.applied, t.filled + other.filled, t.duplicate + other.duplicate, t.rebuilt + other.rebuilt}
}

func (t tally) addTo(counters *prometheus.CounterVec, projection string) {
	for result, n := range map[string]int{"applied": t.applied, "filled": t.filled, "duplicate": t.duplicate, "rebuilt": t.rebuilt} {
		counters.WithLabelValues(projection, result).Add(float64(n))
	}
}
