// Package metrics implements Weir's Prometheus metrics. Their names, help texts and labels are in names.go.
package metrics

import (
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/task"
)

// App holds the metrics of one application. Applications can share a registry, because the app label distinguishes
// them.
type App struct {
	In              *prometheus.CounterVec
	Out             *prometheus.CounterVec
	Dropped         *prometheus.CounterVec
	OutOfOrder      *prometheus.CounterVec
	LookupMisses    *prometheus.CounterVec
	OrderWait       *prometheus.GaugeVec
	Format          *prometheus.GaugeVec
	Spilled         prometheus.Counter
	SpillFile       *prometheus.GaugeVec
	DeadLetters     *prometheus.CounterVec
	DeadLettersOpen *prometheus.GaugeVec
	DeadLetterAge   *prometheus.GaugeVec
	Lag             *prometheus.GaugeVec
	Watermark       *prometheus.GaugeVec
	Input           *prometheus.GaugeVec
	Idle            *prometheus.GaugeVec
	Delay           *prometheus.GaugeVec
	Process         prometheus.Histogram
	EndToEnd        *prometheus.HistogramVec
	Commits         prometheus.Counter
	Latency         prometheus.Histogram
	Aborts          prometheus.Counter
	Rebuilds        prometheus.Counter
	Truncations     *prometheus.CounterVec
	Tasks           *prometheus.GaugeVec
	Cache           *prometheus.GaugeVec
	Unwritten       *prometheus.GaugeVec
	Restored        *prometheus.GaugeVec
	GlobalRows      *prometheus.GaugeVec
	GlobalLag       *prometheus.GaugeVec
	DatabaseLag     *prometheus.GaugeVec
	DatabaseWritten *prometheus.GaugeVec
	Queries         *prometheus.CounterVec
	QueryTime       prometheus.Histogram
	PendingCalls    *prometheus.GaugeVec
	OldestCall      *prometheus.GaugeVec
	ProcessorKeys   *prometheus.GaugeVec

	labels     prometheus.Labels
	registered []prometheus.Collector
	registry   prometheus.Registerer
}

// New creates an application's metrics and registers them with reg, which may be nil.
func New(reg prometheus.Registerer, app, instance string) (*App, error) {
	a := &App{registry: reg, labels: prometheus.Labels{"app": app, "instance_id": instance}}
	var errs []error
	keep := func(c prometheus.Collector) { errs = append(errs, a.register(c)) }
	opts := func(name string) prometheus.Opts {
		return prometheus.Opts{Namespace: "weir", Name: name, Help: find(name).Help, ConstLabels: a.labels}
	}
	gauge := func(name string) *prometheus.GaugeVec {
		g := prometheus.NewGaugeVec(prometheus.GaugeOpts(opts(name)), find(name).Labels)
		keep(g)
		return g
	}
	counters := func(name string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts(opts(name)), find(name).Labels)
		keep(c)
		return c
	}
	counter := func(name string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts(opts(name)))
		keep(c)
		return c
	}
	histograms := func(name string, least float64, buckets int) *prometheus.HistogramVec {
		h := prometheus.NewHistogramVec(prometheus.HistogramOpts{Namespace: "weir", Name: name, Help: find(name).Help, ConstLabels: a.labels,
			Buckets: prometheus.ExponentialBuckets(least, 2, buckets)}, find(name).Labels)
		keep(h)
		return h
	}
	a.In, a.Out, a.Dropped, a.DeadLetters = counters("records_in_total"), counters("records_out_total"),
		counters("records_dropped_total"), counters("dead_letters_total")
	a.OutOfOrder, a.LookupMisses = counters("records_out_of_order_total"), counters("lookup_misses_total")
	a.OrderWait, a.Format = gauge("order_wait_seconds"), gauge("repartition_format")
	a.Spilled, a.SpillFile = counter("spilled_bytes_total"), gauge("spill_file_bytes")
	a.Truncations = counters("lost_tails_total")
	a.DeadLettersOpen, a.DeadLetterAge = gauge("dead_letters_open"), gauge("dead_letter_oldest_seconds")
	a.Lag, a.Watermark, a.Input, a.Idle, a.Delay = gauge("lag_records"), gauge("task_watermark_seconds"),
		gauge("input_watermark_seconds"), gauge("input_idle"), gauge("input_watermark_delay_seconds")
	a.EndToEnd = histograms("end_to_end_seconds", 0.005, 18)
	a.Process = histograms("process_seconds", 0.0000001, 24).WithLabelValues().(prometheus.Histogram)
	a.Latency = histograms("commit_seconds", 0.001, 14).WithLabelValues().(prometheus.Histogram)
	a.Commits, a.Aborts, a.Rebuilds = counter("commits_total"), counter("aborts_total"), counter("client_rebuilds_total")
	a.Tasks, a.Cache, a.Unwritten, a.Restored = gauge("tasks"), gauge("cache_bytes"), gauge("unwritten_rows"), gauge("restored_records")
	a.GlobalRows, a.GlobalLag = gauge("global_table_rows"), gauge("global_table_lag_records")
	a.DatabaseLag, a.DatabaseWritten = gauge("database_lag_records"), gauge("database_written_seconds")
	a.PendingCalls, a.OldestCall, a.ProcessorKeys = gauge("pending_calls"), gauge("pending_call_oldest_seconds"), gauge("processor_keys")
	a.Queries = counters("queries_total")
	a.QueryTime = histograms("query_seconds", 0.0005, 14).WithLabelValues().(prometheus.Histogram)
	if err := errors.Join(errs...); err != nil {
		a.Close()
		return nil, errors.Join(errors.New("metrics: an application with the same name and instance ID is already registered "+
			"in Config.Metrics; stop that one first, or give this one another Config.Instance"), err)
	}
	return a, nil
}

func (a *App) register(c prometheus.Collector) error {
	if a.registry == nil {
		return nil
	}
	if err := a.registry.Register(c); err != nil {
		return err
	}
	a.registered = append(a.registered, c)
	return nil
}

// Func registers a gauge that f computes at each scrape.
func (a *App) Func(name string, f func() float64) {
	_ = a.register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "weir", Name: name, Help: find(name).Help, ConstLabels: a.labels,
	}, f)) // cannot conflict: New succeeded with the same labels
}

// Close unregisters the metrics.
func (a *App) Close() {
	for _, c := range a.registered {
		a.registry.Unregister(c)
	}
	a.registered = nil
}

// Worker records the metrics of one worker. Only the worker's goroutine may use it, except for Drops; mu guards drops.
type Worker struct {
	*App
	name  string
	names []string // operator names by node ID

	assigned  prometheus.Gauge
	running   prometheus.Gauge
	spillFile prometheus.Gauge
	spilled   int64 // the part of Spilled that this worker has added
	last      time.Time
	used      map[string]usage // by store name; entries outlive their tasks so that the gauges drop to zero
	mu        sync.Mutex
	drops     map[flow.DropKey]int64
}

// Worker returns the metrics of the worker of that name.
func (a *App) Worker(name string, operators []string) *Worker {
	return &Worker{
		App: a, name: name, names: operators, used: map[string]usage{}, drops: map[flow.DropKey]int64{},
		assigned: a.Tasks.WithLabelValues(name, "assigned"), running: a.Tasks.WithLabelValues(name, "running"),
		spillFile: a.SpillFile.WithLabelValues(name),
	}
}

// usage is the cache usage of a state store, summed over a worker's tasks.
type usage struct {
	bytes     int64
	unwritten int
}

// Committed counts a commit.
func (w *Worker) Committed(took time.Duration) {
	w.Commits.Inc()
	w.Latency.Observe(took.Seconds())
}

// Written counts the records of a commit, by topic.
func (w *Worker) Written(byTopic map[string]int64) {
	for topic, n := range byTopic {
		w.Out.WithLabelValues(topic).Add(float64(n))
	}
}

// Processed records the mean processing time per record of a batch.
func (w *Worker) Processed(records int64, took time.Duration) {
	if records > 0 {
		w.Process.Observe(took.Seconds() / float64(records))
	}
}

// Count adds a task's records to the counters. It is called after a commit.
func (w *Worker) Count(t *task.Task) {
	for _, in := range t.InputList() {
		records := w.In.WithLabelValues(in.Topic) // create the series even at zero, so that rate() sees the first increase
		if n, newest := in.TakeRead(); n > 0 {
			records.Add(float64(n))
			w.EndToEnd.WithLabelValues(in.Topic).Observe(max(time.Since(newest), 0).Seconds())
		}
	}
	for topic, n := range t.TakeDeadLetters() {
		w.DeadLetters.WithLabelValues(topic).Add(float64(n))
	}
	for node, n := range t.TakeMisses() {
		w.LookupMisses.WithLabelValues(w.names[node]).Add(float64(n))
	}
	drops := t.TakeDrops()
	if len(drops) == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for k, n := range drops {
		w.drops[k] += n
		w.Dropped.WithLabelValues(w.names[k.Node], k.Reason.String()).Add(float64(n))
	}
}

// Drops returns the committed counts of dropped records, keyed by "operator/reason". It is safe for concurrent use.
func (w *Worker) Drops() map[string]int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := map[string]int64{}
	for k, n := range w.drops {
		out[w.names[k.Node]+"/"+k.Reason.String()] += n
	}
	return out
}

// ObserveFormat records the format of repartition topics.
func (w *Worker) ObserveFormat(format int) { w.Format.WithLabelValues(w.name).Set(float64(format)) }

// ObserveSpill records the bytes that the worker's scratch file holds now, and all that were written to it.
func (w *Worker) ObserveSpill(now, total int64) {
	w.spillFile.Set(float64(now))
	w.Spilled.Add(float64(total - w.spilled))
	w.spilled = total
}

// ObserveTaskCounts is not rate-limited like Observe, because a worker's last call must take effect.
func (w *Worker) ObserveTaskCounts(assigned, running int) {
	w.assigned.Set(float64(assigned))
	w.running.Set(float64(running))
}

// observeEvery is the minimum interval between gauge updates.
const observeEvery = 500 * time.Millisecond

// Observe sets the gauges of the worker's tasks.
func (w *Worker) Observe(tasks []*task.Task) {
	if now := time.Now(); now.Sub(w.last) < observeEvery {
		return
	} else {
		w.last = now
	}
	w.observeStores(tasks)
	for _, t := range tasks {
		w.observeOperators(t)
		setTime(w.Watermark, t.Watermark(), t.ID.String())
		for _, in := range t.InputList() {
			setTime(w.Input, in.Watermark(), t.ID.String(), in.Topic)
			idle := 0.0
			if in.Idle() {
				idle = 1
			}
			w.Idle.WithLabelValues(t.ID.String(), in.Topic).Set(idle)
			if at := in.Watermark(); at != eventtime.None && at != eventtime.Infinite {
				w.Delay.WithLabelValues(t.ID.String(), in.Topic).Set(time.Since(time.UnixMilli(at)).Seconds())
			}
			w.Lag.WithLabelValues(in.Topic, strconv.Itoa(int(in.Partition))).Set(float64(max(in.End()-in.Position(), 0)))
		}
	}
}

func (w *Worker) observeOperators(t *task.Task) {
	id := t.ID.String()
	t.EachCallStats(func(operator string, s flow.CallStats) {
		w.PendingCalls.WithLabelValues(operator, id, "running").Set(float64(s.Running))
		w.PendingCalls.WithLabelValues(operator, id, "retrying").Set(float64(s.Retrying))
		w.PendingCalls.WithLabelValues(operator, id, "queued").Set(float64(s.Queued))
		w.OldestCall.WithLabelValues(operator, id).Set(float64(s.OldestMs) / 1000)
	})
	t.EachKeyCount(func(operator, variable string, keys int64) {
		w.ProcessorKeys.WithLabelValues(operator, variable, id).Set(float64(keys))
	})
}

func (w *Worker) observeStores(tasks []*task.Task) {
	for store := range w.used {
		w.used[store] = usage{}
	}
	for _, t := range tasks {
		t.EachStore(func(store string, cache flow.Cache) {
			u := w.used[store]
			w.used[store] = usage{u.bytes + cache.Bytes(), u.unwritten + cache.Unwritten()}
		})
	}
	for store, u := range w.used {
		w.Cache.WithLabelValues(w.name, store).Set(float64(u.bytes))
		w.Unwritten.WithLabelValues(w.name, store).Set(float64(u.unwritten))
	}
}

// ObserveDatabase sets the gauges for one partition of a database sink. lag is in offsets; at is the time of the last
// write in Unix milliseconds, or 0 if there was none.
func (a *App) ObserveDatabase(operator string, partition int32, lag, at int64) {
	p := strconv.Itoa(int(partition))
	a.DatabaseLag.WithLabelValues(operator, p).Set(float64(lag))
	if at > 0 {
		a.DatabaseWritten.WithLabelValues(operator, p).Set(float64(at) / 1000)
	}
}

// ObserveQuery records the result and latency of an interactive query.
func (a *App) ObserveQuery(result string, took time.Duration) {
	a.Queries.WithLabelValues(result).Inc()
	a.QueryTime.Observe(took.Seconds())
}

// CountRejected counts the records that a database sink rejected and the resulting dead letters per topic.
func (a *App) CountRejected(operator string, drops map[flow.DropKey]int64, letters map[string]int64) {
	for k, n := range drops {
		a.Dropped.WithLabelValues(operator, k.Reason.String()).Add(float64(n))
	}
	for topic, n := range letters {
		a.DeadLetters.WithLabelValues(topic).Add(float64(n))
	}
}

// ForgetDatabase removes the gauges of a database sink partition that this instance no longer writes.
func (a *App) ForgetDatabase(operator string, partition int32) {
	p := strconv.Itoa(int(partition))
	a.DatabaseLag.DeleteLabelValues(operator, p)
	a.DatabaseWritten.DeleteLabelValues(operator, p)
}

// Stopped removes the gauges of a task that this worker no longer runs.
func (w *Worker) Stopped(t *task.Task) {
	w.Watermark.DeleteLabelValues(t.ID.String())
	for _, g := range []*prometheus.GaugeVec{w.PendingCalls, w.OldestCall, w.ProcessorKeys} {
		g.DeletePartialMatch(prometheus.Labels{"task": t.ID.String()})
	}
	for _, in := range t.InputList() {
		w.Input.DeleteLabelValues(t.ID.String(), in.Topic)
		w.Idle.DeleteLabelValues(t.ID.String(), in.Topic)
		w.Delay.DeleteLabelValues(t.ID.String(), in.Topic)
		w.Lag.DeleteLabelValues(in.Topic, strconv.Itoa(int(in.Partition)))
	}
}

// ForgetRound removes the gauges that nothing updates once the workers have stopped.
func (a *App) ForgetRound() {
	for _, g := range []*prometheus.GaugeVec{a.Cache, a.Unwritten, a.Format, a.GlobalRows, a.GlobalLag, a.DeadLettersOpen, a.DeadLetterAge} {
		g.Reset()
	}
}

// Forget removes the series of a topic that no longer matches a pattern, so that label cardinality stays bounded.
func (a *App) Forget(topic string) {
	a.In.DeleteLabelValues(topic)
	a.EndToEnd.DeleteLabelValues(topic)
	a.Truncations.DeleteLabelValues(topic)
}

// setTime sets a gauge to a watermark in seconds, unless the watermark is unset or infinite.
func setTime(g *prometheus.GaugeVec, ms int64, labels ...string) {
	if ms != eventtime.None && ms != eventtime.Infinite {
		g.WithLabelValues(labels...).Set(float64(ms) / 1000)
	}
}
