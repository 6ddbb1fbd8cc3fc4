package faults

import (
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// counted counts how often each value is in the topics that match, behind a repartition topic.
func counted(name string) *stream.Topology {
	top := stream.New(name)
	top.StreamPattern(stream.NewTopicPattern(name+"-from-.*", serde.String, serde.String)).
		GroupBy("by", stream.Identity).Count("all").Updates().
		Map(func(n int64) string { return strconv.FormatInt(n, 10) }).To(asText(name + "-to"))
	return top
}

// kept does the same with state that follows the pattern directly.
func kept(name string) *stream.Topology {
	top := stream.New(name)
	top.StreamPattern(stream.NewTopicPattern(name+"-from-.*", serde.String, serde.String)).GroupByKey().Count("all").Updates().
		Map(func(n int64) string { return strconv.FormatInt(n, 10) }).To(asText(name + "-to"))
	return top
}

// A patterned is an app whose topics come and go, and what was written to them.
type patterned struct {
	t       *testing.T
	addrs   []string
	name    string // of the app, and what the names of its topics begin with
	of      func(name string) *stream.Topology
	session time.Duration // and how long transactions may take
	written int
	parts   map[string]int // of each topic that there is
	metrics *prometheus.Registry
}

// refuses returns an error unless so many topics are refused.
func refuses(t *testing.T, metrics *prometheus.Registry, n float64) error {
	families, err := metrics.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == "weir_refused_topics" && f.GetMetric()[0].GetGauge().GetValue() == n {
			return nil
		}
	}
	return errors.New("the topic is not refused yet")
}

// tellsOf returns an error if there are metrics of a topic.
func tellsOf(t *testing.T, metrics *prometheus.Registry, topic string) error {
	families, err := metrics.Gather()
	require.NoError(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if l.GetName() == "topic" && l.GetValue() == topic {
					return fmt.Errorf("%s tells of topic %s", f.GetName(), topic)
				}
			}
		}
	}
	return nil
}

// newPatterned is an app on an embedded broker of its own.
func newPatterned(t *testing.T) *patterned {
	return patternedOn(t, shortSessions(t).ListenAddrs(), "counted", 2*time.Second)
}

func patternedOn(t *testing.T, addrs []string, name string, session time.Duration) *patterned {
	p := &patterned{t: t, addrs: addrs, name: name, of: counted, session: session, parts: map[string]int{}, metrics: prometheus.NewRegistry()}
	kafkatest.CreateTopic(t, addrs, name+"-to", 1, nil)
	return p
}

func (p *patterned) top() *stream.Topology { return p.of(p.name) }

// from is the whole name of a topic.
func (p *patterned) from(topic string) string { return p.name + "-from-" + topic }

func (p *patterned) start(name string, watchEvery time.Duration) *instance {
	cfg := configFor(p.addrs, name)
	cfg.Metrics, cfg.SessionTimeout, cfg.TransactionTimeout = p.metrics, p.session, p.session
	return p.run(&instance{cfg: cfg, watchEvery: watchEvery})
}

// again starts an instance that has ended on what is left of its disk.
func (p *patterned) again(i *instance, left *vfs.MemFS) *instance {
	cfg := i.cfg
	cfg.Metrics = nil // one that was killed still has them
	return p.run(&instance{cfg: cfg, fs: left, watchEvery: quickly})
}

func (p *patterned) run(i *instance) *instance {
	i.top = p.top
	return start(p.t, i, (*stream.App).Run)
}

func (p *patterned) create(topic string, partitions int) {
	kafkatest.CreateTopic(p.t, p.addrs, p.from(topic), int32(partitions), nil)
	p.parts[topic] = partitions
}

func (p *patterned) remove(topic string) {
	p.t.Helper()
	r, ctx := reader(p.t, p.addrs)
	_, err := r.Admin().DeleteTopic(ctx, p.from(topic))
	require.NoError(p.t, err)
	delete(p.parts, topic)
}

// grow gives a topic one partition more.
func (p *patterned) grow(topic string) {
	p.t.Helper()
	r, ctx := reader(p.t, p.addrs)
	resp, err := r.Admin().CreatePartitions(ctx, 1, p.from(topic))
	require.NoError(p.t, errors.Join(err, resp.Error()))
	p.parts[topic]++
	kafkatest.Eventually(p.t, patience, func() error {
		found, err := r.Admin().ListTopics(ctx, p.from(topic))
		if n := len(found[p.from(topic)].Partitions); err == nil && n != p.parts[topic] {
			err = fmt.Errorf("%s has %d partitions", topic, n)
		}
		return err
	})
}

// write writes records that nobody has written before, to all partitions.
func (p *patterned) write(topic string, n int) {
	var records []*kgo.Record
	for range n {
		p.written++
		value := []byte(strconv.Itoa(p.written))
		records = append(records, &kgo.Record{Topic: p.from(topic), Partition: int32(p.written % p.parts[topic]), Key: value, Value: value})
	}
	kafkatest.Produce(p.t, p.addrs, records...)
}

// counted waits until each record was counted, and fails if one was counted twice.
func (p *patterned) counted() {
	p.t.Helper()
	r, ctx := reader(p.t, p.addrs)
	kafkatest.Eventually(p.t, patience, func() error {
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

const quickly = 50 * time.Millisecond

// Topics that match appear and disappear while two instances run, and each record is counted once.
func TestTopicsByPattern(t *testing.T) {
	t.Parallel()
	p := newPatterned(t)
	one, two := p.start("one", quickly), p.start("two", quickly)
	kafkatest.Eventually(t, patience, func() error {
		if err := one.ready(); err == nil || err.Error() != `the app waits for a topic that matches "counted-from-.*"` {
			return fmt.Errorf("it does not wait for a topic: %w", err)
		}
		return nil
	})
	p.create("a", 2)
	p.write("a", 50)
	p.counted()
	p.create("b", 2)
	kafkatest.CreateTopic(t, p.addrs, "other", 2, nil)
	p.write("b", 50)
	p.write("a", 50)
	p.counted()
	p.create("wide", 5)
	p.write("wide", 50)
	p.counted()
	p.remove("wide") // those that are left have fewer partitions than had those who wrote the repartition topic
	p.create("grown", 1)
	p.grow("grown")
	p.write("grown", 50)
	p.remove("a")
	p.write("b", 50)
	p.counted()
	p.create("a", 2) // another of that name
	p.write("a", 50)
	p.write("b", 50)
	p.counted()
	require.Error(t, tellsOf(t, p.metrics, p.from("b")))
	kafkatest.Eventually(t, patience, func() error { return tellsOf(t, p.metrics, p.from("wide")) })
	require.NoError(t, one.stop())
	p.write("a", 50)
	p.counted()
	require.NoError(t, two.stop())
}

// State that follows a pattern directly stays, and takes only topics with as many partitions as it has.
func TestStateBehindPattern(t *testing.T) {
	t.Parallel()
	p := newPatterned(t)
	p.of = kept
	p.create("a", 2)
	one, two := p.start("one", quickly), p.start("two", quickly)
	p.write("a", 50)
	p.counted()
	p.create("b", 2)
	p.create("narrow", 1)
	kafkatest.Eventually(t, patience, func() error { return refuses(t, p.metrics, 1) })
	p.write("b", 50)
	p.counted()
	left := one.kill(50, seedOf(t))
	p.remove("a")
	p.write("b", 50)
	one = p.again(one, left)
	p.counted()
	require.NoError(t, one.stop())
	require.NoError(t, two.stop())
}

// An instance that is started again reads topics that the other has not noticed yet: they come together, and lose nothing.
func TestPatternsDifferForAWhile(t *testing.T) {
	t.Parallel()
	p := newPatterned(t)
	p.create("a", 2)
	slow, two := p.start("one", 2*time.Second), p.start("two", quickly)
	p.write("a", 50)
	p.counted()
	require.NoError(t, two.stop())
	p.create("b", 2)
	p.write("b", 50)
	two = p.again(two, two.fs)
	p.write("a", 50)
	p.counted()
	kafkatest.Eventually(t, patience, two.ready)
	require.NoError(t, slow.stop())
	require.NoError(t, two.stop())
}

// An instance dies after it has written which topics the group is to read, and before it joins.
func TestCrashAfterPatternsWereAgreedOn(t *testing.T) {
	t.Parallel()
	p := newPatterned(t)
	p.create("a", 2)
	one := p.start("one", quickly)
	p.write("a", 50)
	p.counted()
	p.create("b", 2)
	log := &inventory.Log{Topic: inventory.TopicOf("counted"), Options: []kgo.Opt{kgo.SeedBrokers(p.addrs...)}}
	_, _, err := log.Update(t.Context(), func(has *inventory.Inventory) (*inventory.Inventory, error) {
		return has.Match([]string{p.from("a"), p.from("b")}), nil
	})
	require.NoError(t, err)
	p.write("b", 50)
	p.counted()
	left := one.kill(50, seedOf(t))
	p.write("a", 50)
	again := p.again(one, left)
	p.counted()
	require.NoError(t, again.stop())
}
