package live

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A sample is a snapshot of a job's metrics.
type sample struct {
	at                         time.Time
	processStart               float64 // Unix seconds; 0 if unknown
	in, read, out              int64   // committed records: processed in total, read from sources, written to sinks
	commits, aborts            int64
	assigned, running          int // tasks
	restored, restoreRemaining int64
	inputs                     []input
	drops                      []tally // by operator and reason
	deadLetters                []tally // by topic
}

// An input is a partition that the job reads.
type input struct {
	topic, partition string
	lag              int64
	watermark        time.Time // zero if the partition has none yet
	isIdle           bool      // idle partitions do not hold back the watermark
}

func (i input) String() string { return i.topic + ", partition " + i.partition }

// internal reports whether the partition belongs to a repartition topic.
func (i input) internal() bool { return strings.HasSuffix(i.topic, "-repartition") }

// A tally is a record count for one operator or topic and one reason.
type tally struct {
	name, reason string
	n            int64
}

// lag returns the total lag of all inputs.
func (v sample) lag() (sum int64) {
	for _, i := range v.inputs {
		sum += i.lag
	}
	return sum
}

// watermark returns the minimum watermark of all non-idle inputs.
func (v sample) watermark() (at time.Time) {
	for _, i := range v.inputs {
		if !i.isIdle && !i.watermark.IsZero() && (at.IsZero() || i.watermark.Before(at)) {
			at = i.watermark
		}
	}
	return at
}

// slowestSource returns the source partition that holds back the watermark. Repartition topics are ignored because
// their watermarks derive from the sources.
func (v sample) slowestSource() (holder input, ok bool) {
	for _, i := range v.inputs {
		if !i.isIdle && !i.watermark.IsZero() && !i.internal() && (!ok || i.watermark.Before(holder.watermark)) {
			holder, ok = i, true
		}
	}
	return holder, ok
}

// scrape fetches a sample from the metrics endpoint at url.
func scrape(ctx context.Context, url string) (sample, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return sample{}, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return sample{}, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return sample{}, fmt.Errorf("metrics request to %s returned HTTP status %s", url, resp.Status)
	}
	return parseSample(resp.Body, time.Now())
}

// parseSample parses metrics in the Prometheus text format.
func parseSample(text io.Reader, now time.Time) (sample, error) {
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(text)
	if err != nil {
		return sample{}, err
	}
	return metrics(families).sample(now), nil
}

// PrintSummaryFromText writes a run summary to w, given the job's final metrics in the Prometheus text format.
func PrintSummaryFromText(w io.Writer, text io.Reader) error {
	v, err := parseSample(text, time.Now())
	if err == nil {
		v.printSummary(w)
	}
	return err
}

// A SnapshotRegistry is a Prometheus registry that captures an application's final metrics just before the application
// unregisters them on shutdown.
type SnapshotRegistry struct {
	*prometheus.Registry
	once  sync.Once
	final sample
}

// Unregister implements prometheus.Registerer.
func (l *SnapshotRegistry) Unregister(c prometheus.Collector) bool {
	l.once.Do(func() {
		families, _ := l.Gather() // partial results are good enough
		m := metrics{}
		for _, f := range families {
			m[f.GetName()] = f
		}
		l.final = m.sample(time.Now())
	})
	return l.Registry.Unregister(c)
}

func (m metrics) sample(now time.Time) sample {
	read, out := m.sumExternal("records_in_total"), m.sumExternal("records_out_total")-m.sum("dead_letters_total")
	v := sample{
		at: now, in: m.sum("records_in_total"), read: read, out: out,
		commits: m.sum("commits_total"), aborts: m.sum("aborts_total"),
		restored: m.sum("restored_records"), restoreRemaining: m.sum("restore_remaining_records"),
		inputs:      m.inputs(),
		drops:       m.tallies("records_dropped_total", "operator"),
		deadLetters: slices.DeleteFunc(m.tallies("dead_letters_total", "topic"), isLateTopic),
	}
	for _, metric := range m["process_start_time_seconds"].GetMetric() {
		v.processStart = metric.GetGauge().GetValue() + metric.GetUntyped().GetValue()
	}
	m.each("tasks", func(labels map[string]string, n float64) {
		switch labels["state"] {
		case "assigned":
			v.assigned += int(n)
		case "running":
			v.running += int(n)
		}
	})
	return v
}

// metrics holds a job's metric families by name.
type metrics map[string]*dto.MetricFamily

func (m metrics) each(name string, f func(labels map[string]string, value float64)) {
	for _, metric := range m["weir_"+name].GetMetric() {
		labels := map[string]string{}
		for _, l := range metric.Label {
			labels[l.GetName()] = l.GetValue()
		}
		f(labels, metric.GetCounter().GetValue()+metric.GetGauge().GetValue()+metric.GetUntyped().GetValue())
	}
}

func (m metrics) sum(name string) (total int64) {
	m.each(name, func(_ map[string]string, n float64) { total += int64(n) })
	return total
}

// sumExternal sums a metric over all topics except repartition and changelog topics.
func (m metrics) sumExternal(name string) (total int64) {
	m.each(name, func(labels map[string]string, n float64) {
		if t := labels["topic"]; !strings.HasSuffix(t, "-repartition") && !strings.HasSuffix(t, "-changelog") {
			total += int64(n)
		}
	})
	return total
}

// inputs returns the input partitions, sorted by topic and partition.
func (m metrics) inputs() []input {
	all := map[string]*input{}
	get := func(topic, partition string) *input {
		id := fmt.Sprintf("%s %10s", topic, partition)
		if all[id] == nil {
			all[id] = &input{topic: topic, partition: partition}
		}
		return all[id]
	}
	m.each("lag_records", func(labels map[string]string, n float64) {
		get(labels["topic"], labels["partition"]).lag = int64(n)
	})
	ofTask := func(labels map[string]string) *input {
		_, partition, _ := strings.Cut(labels["task"], "_") // task names are SUBTOPOLOGY_PARTITION
		return get(labels["topic"], partition)
	}
	m.each("input_watermark_seconds", func(labels map[string]string, seconds float64) {
		ofTask(labels).watermark = time.UnixMilli(int64(seconds * 1000)).UTC()
	})
	m.each("input_idle", func(labels map[string]string, idle float64) { ofTask(labels).isIdle = idle > 0 })
	var list []input
	for _, id := range slices.Sorted(maps.Keys(all)) {
		list = append(list, *all[id])
	}
	return list
}

// tallies returns the nonzero series of a counter, largest first.
func (m metrics) tallies(name, label string) (list []tally) {
	m.each(name, func(labels map[string]string, n float64) {
		if n > 0 {
			list = append(list, tally{name: labels[label], reason: labels["reason"], n: int64(n)})
		}
	})
	slices.SortFunc(list, func(a, b tally) int {
		return cmp.Or(cmp.Compare(b.n, a.n), cmp.Compare(a.name, b.name), cmp.Compare(a.reason, b.reason))
	})
	return list
}

// isLateTopic reports whether a count is of the topic for late records, which are shown as drops and are no failures.
func isLateTopic(t tally) bool { return strings.HasSuffix(t.name, flow.LateTopicSuffix) }
