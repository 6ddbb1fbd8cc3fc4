// Package exchange tests that Weir and Kafka Streams can read each other's windowed tables.
//
//weir:integration
package exchange

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

const (
	partitions = 3
	size       = 10 * time.Second
)

// All topics except clicks contain windowed tables.
var (
	clicks    = stream.NewTopic("clicks", serde.String, serde.String)
	ofWeir    = stream.NewTopic("counts-of-weir", serde.TimeWindowed(serde.String, size), serde.Int64).PlacedBy(stream.InnerKey)
	ofStreams = stream.NewTopic("counts-of-streams", serde.TimeWindowed(serde.String, size), serde.Int64).PlacedBy(stream.InnerKey)
	changelog = stream.NewTopic("streams-counts-changelog", serde.StoreWindowed(serde.String, size), serde.Int64).PlacedBy(stream.InnerKey)
	joined    = stream.NewTopic("joined-by-weir", serde.Windowed(serde.String), serde.String).PlacedBy(stream.InnerKey)
)

// Both engines count the same clicks. Weir joins its counts with the output and changelog topics of Kafka Streams, and
// Kafka Streams joins its counts with Weir's output. The joins match only if both engines partition identically.
func TestWindowedTablesInteroperateWithKafkaStreams(t *testing.T) {
	kafkatest.Require(t, java.Missing())
	program, err := java.Build(t.Context(), os.DirFS("kstreams"))
	require.NoError(t, err)
	addrs := kafkatest.Start(t).Addrs()
	for _, topic := range []string{clicks.Name, ofWeir.Name, ofStreams.Name, joined.Name, "joined-by-streams"} {
		kafkatest.CreateTopic(t, addrs, topic, partitions, nil)
	}
	records, want := someClicks()
	kafkatest.Produce(t, addrs, records...)
	streams := run(t, program, addrs[0])
	streams.Eventually(t, 5*time.Minute, func() error {
		if n := len(latest(t, addrs, ofStreams.Name)); n < len(want) {
			return fmt.Errorf("Kafka Streams has counted %d of %d windows", n, len(want))
		}
		return nil
	})

	app, err := topology().Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), Workers: 1})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	require.NoError(t, app.RunUntilEnd(ctx))

	got := map[string]string{}
	for key, value := range latest(t, addrs, joined.Name) {
		k, err := joined.Key.Decode([]byte(key))
		require.NoError(t, err)
		got[nameOf(k)] = value
	}
	require.Equal(t, texts(want, "%[1]d+%[1]d+%[1]d"), got)
	streams.Eventually(t, 5*time.Minute, func() error {
		got := latest(t, addrs, "joined-by-streams")
		if want := texts(want, "%[1]d+%[1]d"); fmt.Sprint(got) != fmt.Sprint(want) {
			return fmt.Errorf("Kafka Streams has joined %v, want %v", got, want)
		}
		return nil
	})
}

func topology() *stream.Topology {
	top := stream.New("weir")
	counts := stream.ByWindow(top.Stream(clicks).GroupByKey().Windowed(window.Tumbling(size).Grace(time.Hour)).Count("counts"))
	counts.Updates().To(ofWeir)
	both := func(a, b int64) string { return fmt.Sprintf("%d+%d", a, b) }
	counts.Join(top.Table(ofStreams), both).
		Join(top.Table(changelog), func(a string, b int64) string { return fmt.Sprintf("%s+%d", a, b) }).Updates().To(joined)
	return top
}

// someClicks returns clicks that span several windows, and the expected count per window.
func someClicks() (records []*kgo.Record, counts map[string]int) {
	counts = map[string]int{}
	start := time.Now().Add(-time.Minute).Truncate(size)
	for i := range 100 {
		user, at := fmt.Sprint("user-", i%17), start.Add(time.Duration(i)*300*time.Millisecond)
		records = append(records, &kgo.Record{
			Topic: clicks.Name, Partition: flow.Murmur2.Place([]byte(user), partitions), Key: []byte(user), Value: []byte{}, Timestamp: at,
		})
		first := at.Truncate(size)
		counts[nameOf(window.Key[string]{Key: user, Span: window.NewSpan(first, first.Add(size))})]++
	}
	return records, counts
}

func nameOf(k window.Key[string]) string { return fmt.Sprintf("%s@%d", k.Key, k.Span.StartMs()) }

func texts(counts map[string]int, format string) map[string]string {
	m := map[string]string{}
	for k, n := range counts {
		m[k] = fmt.Sprintf(format, n)
	}
	return m
}

// latest returns the last value of each key of a topic.
func latest(t *testing.T, addrs []string, topic string) map[string]string {
	m := map[string]string{}
	for _, partition := range kafkatest.ReadAll(t, addrs, topic, kgo.ReadCommitted()) {
		for _, r := range partition {
			m[string(r.Key)] = string(r.Value)
		}
	}
	return m
}

// run runs Kafka Streams until the test ends.
func run(t *testing.T, program *java.Program, addr string) *proc.Child {
	return proc.StartInTest(t, program.Command([]string{"-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"}, "Exchange", addr))
}
