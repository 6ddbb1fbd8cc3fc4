package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// A Series is the value of a counter for one set of labels.
type Series struct {
	Labels map[string]string
	Count  int64
}

// Read returns the series of a counter in no particular order. The counter need not be registered.
func Read(counter prometheus.Collector) (list []Series) {
	collected := make(chan prometheus.Metric)
	go func() {
		defer close(collected)
		counter.Collect(collected)
	}()
	for metric := range collected {
		var m dto.Metric
		_ = metric.Write(&m) // cannot fail for a counter
		s := Series{Labels: map[string]string{}, Count: int64(m.GetCounter().GetValue())}
		for _, l := range m.GetLabel() {
			s.Labels[l.GetName()] = l.GetValue()
		}
		list = append(list, s)
	}
	return list
}

// Count returns the value of a counter without variable labels.
func Count(counter prometheus.Counter) int64 { return Read(counter)[0].Count }
