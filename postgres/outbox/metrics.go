package outbox

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/internal/metrics"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/stream"
)

const (
	backlogInterval = 5 * time.Second // between measurements; scrapes never wait for the database
	backlogTimeout  = 10 * time.Second
)

// relayMetrics is the Prometheus collector of one relay. It is safe for concurrent use.
type relayMetrics struct {
	from  Source
	descs map[string]*prometheus.Desc // by name in metrics.Relay; constant

	published, restarts atomic.Int64
	backlog             atomic.Pointer[backlog] // nil if the last measurement failed
}

func newRelayMetrics(name, instance string, from Source) *relayMetrics {
	host, _ := os.Hostname()
	labels := prometheus.Labels{"app": name, "instance_id": cmp.Or(instance, host)}
	m := &relayMetrics{from: from, descs: map[string]*prometheus.Desc{}}
	for _, metric := range metrics.Relay {
		m.descs[metric.Name] = prometheus.NewDesc("weir_"+metric.Name, metric.Help, nil, labels)
	}
	return m
}

// start registers the metrics with cfg.Metrics, if it is set, and measures the backlog until stop is called.
func (m *relayMetrics) start(ctx context.Context, cfg stream.Config, log *slog.Logger) (stop func()) {
	if cfg.Metrics == nil {
		return func() {}
	}
	if err := cfg.Metrics.Register(m); err != nil {
		log.Warn("cannot register the outbox relay's metrics; relays that share a registry need different values of "+
			"Config.ID or Config.Instance", "error", err)
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var measuring sync.WaitGroup
	measuring.Go(func() {
		for ok := true; ok; ok = sleep.For(ctx, backlogInterval) == nil {
			m.measure(ctx, log)
		}
	})
	return func() {
		cancel()
		measuring.Wait()
		cfg.Metrics.Unregister(m)
	}
}

func (m *relayMetrics) measure(ctx context.Context, log *slog.Logger) {
	bounded, cancel := context.WithTimeout(ctx, backlogTimeout)
	defer cancel()
	b, err := m.from.backlog(bounded)
	if err == nil {
		m.backlog.Store(&b)
		return
	}
	level := slog.LevelDebug
	if m.backlog.Swap(nil) != nil && ctx.Err() == nil {
		level = slog.LevelWarn
	}
	log.Log(ctx, level, "cannot measure the outbox backlog; its metrics are absent until a measurement succeeds", "error", err)
}

// Describe implements prometheus.Collector.
func (m *relayMetrics) Describe(descs chan<- *prometheus.Desc) {
	for _, d := range m.descs {
		descs <- d
	}
}

// Collect implements prometheus.Collector.
func (m *relayMetrics) Collect(samples chan<- prometheus.Metric) {
	emit := func(name string, kind prometheus.ValueType, value float64) {
		samples <- prometheus.MustNewConstMetric(m.descs[name], kind, value)
	}
	isActive := 0.0
	if r, _ := m.from.status().get(); r == active {
		isActive = 1
	}
	emit("relay_active", prometheus.GaugeValue, isActive)
	emit("relay_published_events_total", prometheus.CounterValue, float64(m.published.Load()))
	emit("relay_restarts_total", prometheus.CounterValue, float64(m.restarts.Load()))
	if b := m.backlog.Load(); b != nil {
		emit("relay_backlog_events", prometheus.GaugeValue, float64(b.events))
		emit("relay_oldest_event_seconds", prometheus.GaugeValue, b.oldest.Seconds())
	}
}
