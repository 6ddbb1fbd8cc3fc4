package sim

import "github.com/prometheus/client_golang/prometheus"

// counters holds the metrics of all instances of a run, including those that have exited.
type counters []*prometheus.Registry

// A keptRegistry keeps the metrics of an instance that exits.
type keptRegistry struct{ *prometheus.Registry }

func (keptRegistry) Unregister(prometheus.Collector) bool { return true }

func (c *counters) newRegistry() prometheus.Registerer {
	registry := prometheus.NewRegistry()
	*c = append(*c, registry)
	return keptRegistry{registry}
}

func (c counters) sum(name string) (sum float64, _ error) {
	for _, registry := range c {
		families, err := registry.Gather()
		if err != nil {
			return 0, err
		}
		for _, family := range families {
			for _, series := range family.Metric {
				if family.GetName() == name {
					sum += series.GetCounter().GetValue()
				}
			}
		}
	}
	return sum, nil
}
