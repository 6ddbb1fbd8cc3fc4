package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/internal/data/redact"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/metrics"
)

var (
	errStarting = errors.New("ingestion is starting")
	errStopped  = errors.New("ingestion has stopped")
)

// Lag is stream.SourceLag, which documents it.
type Lag struct {
	Messages, Bytes, RetainedBytes int64
	Oldest                         time.Duration
}

var unknownLag = Lag{-1, -1, -1, -1}

// Monitor is the Observer of stream.Ingest: it logs, and provides readiness and metrics. It is safe for concurrent use.
type Monitor struct {
	metrics.Descs
	cfg *Config

	mu                         sync.Mutex
	unready                    error
	problems                   []error // of the parts that are held back; see Host.Report
	unfinished                 error
	warnings                   int
	isActive                   bool
	records, commits, restarts int64
	rejected                   map[string]int64 // by reason
	heldSince                  time.Time        // timestamp of the first uncommitted record, or zero
	lag                        Lag
}

// NewMonitor returns the Monitor of an instance that is starting. instance defaults to the host name.
func NewMonitor(cfg *Config, instance string) *Monitor {
	m := &Monitor{cfg: cfg, unready: errStarting, rejected: map[string]int64{}, lag: unknownLag}
	m.Descs = metrics.NewDescs(metrics.Ingest, cfg.App, instance)
	for _, reason := range reasons { // increase() misses the first increment of a series that was absent
		m.rejected[reason] = 0
	}
	return m
}

// Ready returns nil if the instance is reading the whole source or standing by, and otherwise the cause.
func (m *Monitor) Ready() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.unready == nil && len(m.problems) > 0 {
		return fmt.Errorf("a part of the source is not being ingested (problem 1 of %d): %w", len(m.problems), m.problems[0])
	}
	return cmp.Or(m.unready, m.unfinished)
}

// Failure is Ready without the causes that need no action: a start, and a part that is Unfinished.
func (m *Monitor) Failure() error {
	err := m.Ready()
	if _, isUnfinished := errors.AsType[Unfinished](err); isUnfinished || errors.Is(err, errStarting) {
		return nil
	}
	return err
}

// Report is the Loop's function of that name.
func (m *Monitor) Report(problems []error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.problems, m.unfinished, m.warnings = nil, nil, 0
	for _, problem := range problems {
		switch problem.(type) {
		case Warning:
			m.warnings++
		case Unfinished:
			m.unfinished = problem
		default:
			m.problems = append(m.problems, problem)
		}
	}
}

// setState reports whether the state has changed.
func (m *Monitor) setState(isActive bool, unready error) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	changed := m.isActive != isActive || (m.unready == nil) != (unready == nil)
	m.isActive, m.unready = isActive, unready
	return changed
}

// Stopped records that the Loop has returned err, which may be nil.
func (m *Monitor) Stopped(err error) {
	if err == nil {
		m.setState(false, errStopped)
		return
	}
	m.setState(false, fmt.Errorf("%w: %w", errStopped, redact.LogOnly(err)))
}

// StandingBy implements Observer.
func (m *Monitor) StandingBy() {
	if m.setState(false, nil) {
		m.cfg.Log.Info("standing by; another instance is ingesting")
	}
}

// Working implements Observer.
func (m *Monitor) Working(at Position) {
	m.setState(true, nil)
	m.cfg.Log.Info("ingesting", "position", fmt.Sprintf("%.256s", at.Value))
}

// Failed implements Observer.
func (m *Monitor) Failed(err error, retryIn time.Duration) {
	m.setState(false, fmt.Errorf("ingestion is recovering from an error: %w", redact.LogOnly(err)))
	m.mu.Lock()
	m.restarts++
	m.mu.Unlock()
	m.cfg.Log.Warn("transient error; retrying", "in", retryIn, "error", err)
}

// Holding implements Observer.
func (m *Monitor) Holding(b *Batch) {
	var since time.Time
	if b != nil && len(b.Records) > 0 {
		if since = b.Records[0].Timestamp; since.IsZero() {
			since = time.Now()
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.heldSince = since
}

// Committed implements Observer.
func (m *Monitor) Committed(b *Batch) {
	if len(b.Rejected) > 0 {
		message := "skipped rejected records"
		if m.cfg.Policy.Action == flow.DeadLetter {
			message = "wrote rejected records to the dead-letter topic"
		}
		m.cfg.Log.Warn(message, "count", len(b.Rejected), "first", b.Rejected[slices.Min(slices.Collect(maps.Keys(b.Rejected)))].Err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.commits++
	m.records += int64(len(b.Records) - len(b.Rejected))
	for _, rejection := range b.Rejected {
		m.rejected[rejection.Reason]++
	}
}

// MeasureLag calls measure periodically until ctx is done.
func (m *Monitor) MeasureLag(ctx context.Context, measure func(context.Context) (Lag, error)) {
	metrics.Sample(ctx, m.cfg.Log, "the source's lag", func(ctx context.Context) error {
		lag, err := measure(ctx)
		if err != nil {
			lag = unknownLag
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.lag = lag
		return err
	})
}

// Collect implements prometheus.Collector.
func (m *Monitor) Collect(samples chan<- prometheus.Metric) {
	for _, sample := range m.samples() {
		samples <- sample
	}
}

func (m *Monitor) samples() (samples []prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()
	gauge := func(name string, value float64) {
		if value >= 0 {
			samples = append(samples, prometheus.MustNewConstMetric(m.Descs[name], prometheus.GaugeValue, value))
		}
	}
	counter := func(name string, value int64, labels ...string) {
		samples = append(samples, prometheus.MustNewConstMetric(m.Descs[name], prometheus.CounterValue, float64(value), labels...))
	}
	flag := map[bool]float64{true: 1}
	gauge("ingest_active", flag[m.isActive])
	gauge("ingest_ready", flag[m.unready == nil && len(m.problems) == 0])
	gauge("ingest_problems", float64(len(m.problems)))
	gauge("ingest_warnings", float64(m.warnings))
	gauge("ingest_lag_messages", float64(m.lag.Messages))
	gauge("ingest_lag_bytes", float64(m.lag.Bytes))
	gauge("ingest_retained_bytes", float64(m.lag.RetainedBytes))
	oldest := max(m.lag.Oldest, 0)
	if !m.heldSince.IsZero() {
		oldest = max(oldest, time.Since(m.heldSince))
	}
	gauge("ingest_oldest_message_seconds", oldest.Seconds())
	counter("ingest_records_total", m.records)
	counter("ingest_commits_total", m.commits)
	counter("ingest_restarts_total", m.restarts)
	for reason, n := range m.rejected {
		counter("ingest_rejected_records_total", n, reason)
	}
	return samples
}
