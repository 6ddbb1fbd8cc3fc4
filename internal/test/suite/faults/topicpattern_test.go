package faults

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// countRepartitioned counts the values of all matching topics, downstream of a repartition topic.
func countRepartitioned(name string) *stream.Topology {
	top := stream.New(name)
	top.StreamPattern(stream.NewTopicPattern(name+"-from-.*", serde.String, serde.String)).
		GroupBy("by", stream.Identity).Count("all").Updates().
		Map(func(n int64) string { return strconv.FormatInt(n, 10) }).To(asText(name + "-to"))
	return top
}

// countDirect counts by key without a repartition topic.
func countDirect(name string) *stream.Topology {
	top := stream.New(name)
	top.StreamPattern(stream.NewTopicPattern(name+"-from-.*", serde.String, serde.String)).GroupByKey().Count("all").Updates().
		Map(func(n int64) string { return strconv.FormatInt(n, 10) }).To(asText(name + "-to"))
	return top
}

// A patternApp manages an app with a pattern source, its topics and its input.
type patternApp struct {
	t       *testing.T
	addrs   []string
	name    string // app name and topic prefix
	of      func(name string) *stream.Topology
	session time.Duration // session and transaction timeout
	written int
	parts   map[string]int // partition count by existing topic
	metrics *prometheus.Registry
}

// checkRejectedTopics returns an error unless weir_refused_topics equals n.
func checkRejectedTopics(t *testing.T, metrics *prometheus.Registry, n float64) error {
	families, err := metrics.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == "weir_refused_topics" && f.GetMetric()[0].GetGauge().GetValue() == n {
			return nil
		}
	}
	return errors.New("the topic has not been rejected yet")
}

// checkNoMetrics returns an error if any metric is labeled with topic.
func checkNoMetrics(t *testing.T, metrics *prometheus.Registry, topic string) error {
	families, err := metrics.Gather()
	require.NoError(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if l.GetName() == "topic" && l.GetValue() == topic {
					return fmt.Errorf("%s has a series for topic %s", f.GetName(), topic)
				}
			}
		}
	}
	return nil
}

// newPatternApp returns a patternApp with its own embedded broker.
func newPatternApp(t *testing.T) *patternApp {
	return newPatternAppOn(t, shortSessions(t).ListenAddrs(), "counted", 2*time.Second)
}

func newPatternAppOn(t *testing.T, addrs []string, name string, session time.Duration) *patternApp {
	p := &patternApp{
		t: t, addrs: addrs, name: name, of: countRepartitioned, session: session,
		parts: map[string]int{}, metrics: prometheus.NewRegistry(),
	}
	kafkatest.CreateTopic(t, addrs, name+"-to", 1, nil)
	return p
}

func (p *patternApp) top() *stream.Topology { return p.of(p.name) }

// from returns the full name of an input topic.
func (p *patternApp) from(topic string) string { return p.name + "-from-" + topic }

func (p *patternApp) start(name string, watchEvery time.Duration) *instance {
	cfg := configFor(p.addrs, name)
	cfg.Metrics, cfg.SessionTimeout, cfg.TransactionTimeout = p.metrics, p.session, p.session
	return p.run(&instance{cfg: cfg, watchEvery: watchEvery})
}

// restart starts an exited instance again on the given disk.
func (p *patternApp) restart(i *instance, left *vfs.MemFS) *instance {
	cfg := i.cfg
	cfg.Metrics = nil // a killed instance's metrics are still registered
	return p.run(&instance{cfg: cfg, fs: left, watchEvery: fastWatch})
}

func (p *patternApp) run(i *instance) *instance {
	i.top = p.top
	return start(p.t, i, (*stream.App).Run)
}

func (p *patternApp) create(topic string, partitions int) {
	kafkatest.CreateTopic(p.t, p.addrs, p.from(topic), int32(partitions), nil)
	p.parts[topic] = partitions
}

func (p *patternApp) remove(topic string) {
	p.t.Helper()
	r, ctx := reader(p.t, p.addrs)
	_, err := r.Admin().DeleteTopic(ctx, p.from(topic))
	require.NoError(p.t, err)
	delete(p.parts, topic)
}

// grow adds one partition to a topic.
func (p *patternApp) grow(topic string) {
	p.t.Helper()
	r, ctx := reader(p.t, p.addrs)
	resp, err := r.Admin().CreatePartitions(ctx, 1, p.from(topic))
	require.NoError(p.t, errors.Join(err, resp.Error()))
	p.parts[topic]++
	kafkatest.Eventually(p.t, waitTimeout, func() error {
		found, err := r.Admin().ListTopics(ctx, p.from(topic))
		if n := len(found[p.from(topic)].Partitions); err == nil && n != p.parts[topic] {
			err = fmt.Errorf("%s has %d partitions", topic, n)
		}
		return err
	})
}

// write produces n unique records, spread over all partitions.
func (p *patternApp) write(topic string, n int) {
	var records []*kgo.Record
	for range n {
		p.written++
		value := []byte(strconv.Itoa(p.written))
		records = append(records, &kgo.Record{Topic: p.from(topic), Partition: int32(p.written % p.parts[topic]), Key: value, Value: value})
	}
	kafkatest.Produce(p.t, p.addrs, records...)
}

// awaitCounts waits until every record is counted, and fails on a duplicate.
func (p *patternApp) awaitCounts() {
	p.t.Helper()
	r, ctx := reader(p.t, p.addrs)
	kafkatest.Eventually(p.t, waitTimeout, func() error {
		got, _ := history(ctx, p.t, r, p.name+"-to")
		for value, counts := range got {
			require.Equal(p.t, []string{"1"}, counts, value)
		}
		if len(got) != p.written {
			return fmt.Errorf("%d of %d records are counted", len(got), p.written)
		}
		return nil
	})
}

const fastWatch = 50 * time.Millisecond

// Topics that match appear and disappear while two instances run, and each record is counted once.
//
//weir:race
func TestTopicsByPattern(t *testing.T) {
	t.Parallel()
	p := newPatternApp(t)
	one, two := p.start("one", fastWatch), p.start("two", fastWatch)
	kafkatest.Eventually(t, waitTimeout, func() error {
		if err := one.ready(); err == nil || err.Error() != `the app is waiting for a topic that matches "counted-from-.*"` {
			return fmt.Errorf("the app is not waiting for a topic: %w", err)
		}
		return nil
	})
	p.create("a", 2)
	p.write("a", 50)
	p.awaitCounts()
	p.create("b", 2)
	kafkatest.CreateTopic(t, p.addrs, "other", 2, nil)
	p.write("b", 50)
	p.write("a", 50)
	p.awaitCounts()
	p.create("wide", 5)
	p.write("wide", 50)
	p.awaitCounts()
	p.remove("wide") // reduces the number of tasks that write the repartition topic
	p.create("grown", 1)
	p.grow("grown")
	p.write("grown", 50)
	p.remove("a")
	p.write("b", 50)
	p.awaitCounts()
	p.create("a", 2) // recreated under the same name
	p.write("a", 50)
	p.write("b", 50)
	p.awaitCounts()
	require.Error(t, checkNoMetrics(t, p.metrics, p.from("b")))
	kafkatest.Eventually(t, waitTimeout, func() error { return checkNoMetrics(t, p.metrics, p.from("wide")) })
	require.NoError(t, one.stop())
	p.write("a", 50)
	p.awaitCounts()
	require.NoError(t, two.stop())
}

// An instance that has not seen the widest topic yet can be the first to create the internal topics.
func TestFirstStartAdoptsPartitionCountsOfFasterInstance(t *testing.T) {
	t.Parallel()
	c := shortSessions(t)
	p := newPatternAppOn(t, c.ListenAddrs(), "counted", 2*time.Second)
	p.create("wide", 3)
	p.write("wide", 30)
	const repartition = "counted-by-repartition"
	var overtaken atomic.Bool
	c.ControlKey(int16(kmsg.CreateTopics), func(r kmsg.Request) (kmsg.Response, error, bool) {
		other := *r.(*kmsg.CreateTopicsRequest)
		if other.Topics[0].Topic == repartition && !other.ValidateOnly && !overtaken.Swap(true) {
			other.Topics = slices.Clone(other.Topics)
			other.Topics[0].NumPartitions = 2
			c.SleepControl(func() {
				_, err := other.RequestWith(t.Context(), kafkatest.NewClient(t, p.addrs))
				assert.NoError(t, err)
			})
		}
		return nil, nil, false
	})
	cfg := configFor(p.addrs, "one")
	require.NoError(t, start(t, &instance{cfg: cfg, top: p.top}, (*stream.App).RunUntilEnd).wait())
	require.Len(t, c.PartitionInfos(repartition), 2)
	require.Len(t, c.PartitionInfos("counted-all-changelog"), 2)
	p.awaitCounts()
}

// A store fed directly by a pattern keeps its state and accepts only topics with its own partition count.
func TestPatternFeedsStateStore(t *testing.T) {
	t.Parallel()
	p := newPatternApp(t)
	p.of = countDirect
	p.create("a", 2)
	one, two := p.start("one", fastWatch), p.start("two", fastWatch)
	p.write("a", 50)
	p.awaitCounts()
	p.create("b", 2)
	p.create("narrow", 1)
	kafkatest.Eventually(t, waitTimeout, func() error { return checkRejectedTopics(t, p.metrics, 1) })
	p.write("b", 50)
	p.awaitCounts()
	left := one.kill(50, seedOf(t))
	p.remove("a")
	p.write("b", 50)
	one = p.restart(one, left)
	p.awaitCounts()
	require.NoError(t, one.stop())
	require.NoError(t, two.stop())
}

// A restarted instance matches topics that the other has not discovered yet. They must converge without losing records.
func TestPatternMatchesConverge(t *testing.T) {
	t.Parallel()
	p := newPatternApp(t)
	p.create("a", 2)
	slow, two := p.start("one", 2*time.Second), p.start("two", fastWatch)
	p.write("a", 50)
	p.awaitCounts()
	require.NoError(t, two.stop())
	p.create("b", 2)
	p.write("b", 50)
	two = p.restart(two, two.fs)
	p.write("a", 50)
	p.awaitCounts()
	kafkatest.Eventually(t, waitTimeout, two.ready)
	require.NoError(t, slow.stop())
	require.NoError(t, two.stop())
}

// An instance crashes after recording new matches in the inventory and before joining the group.
func TestCrashAfterRecordingPatternMatches(t *testing.T) {
	t.Parallel()
	p := newPatternApp(t)
	p.create("a", 2)
	one := p.start("one", fastWatch)
	p.write("a", 50)
	p.awaitCounts()
	p.create("b", 2)
	log := &inventory.Log{Topic: inventory.TopicOf("counted"), Options: []kgo.Opt{kgo.SeedBrokers(p.addrs...)}}
	_, _, err := log.Update(t.Context(), func(has *inventory.Inventory) (*inventory.Inventory, error) {
		return has.Match([]string{p.from("a"), p.from("b")}), nil
	})
	require.NoError(t, err)
	p.write("b", 50)
	p.awaitCounts()
	left := one.kill(50, seedOf(t))
	p.write("a", 50)
	again := p.restart(one, left)
	p.awaitCounts()
	require.NoError(t, again.stop())
}
