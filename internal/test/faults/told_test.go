package faults

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/stream"
)

// A journal keeps what is logged.
type journal struct {
	mu   sync.Mutex
	text strings.Builder
}

func (j *journal) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(b)
}

// lines are those that have a text in them.
func (j *journal) lines(with string) (found []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for line := range strings.Lines(j.text.String()) {
		if strings.Contains(line, with) {
			found = append(found, line)
		}
	}
	return found
}

func (j *journal) logger() *slog.Logger { return slog.New(slog.NewTextHandler(j, nil)) }

// Each worker finds out that topics which are joined are placed on partitions differently, and one of them says so.
func TestMismatchIsToldOnce(t *testing.T) {
	t.Parallel()
	const workers = 4
	addrs := shortSessions(t).ListenAddrs()
	for topic, by := range map[string]flow.Partitioner{"payments": flow.CRC32, "customers": flow.Murmur2} {
		kafkatest.CreateTopic(t, addrs, topic, workers, nil)
		var records []*kgo.Record
		for i := range 200 {
			key := fmt.Appendf(nil, "c%d", i)
			records = append(records, &kgo.Record{Topic: topic, Partition: by.Place(key, workers), Key: key, Value: []byte("x")})
		}
		kafkatest.Produce(t, addrs, records...)
	}
	kafkatest.CreateTopic(t, addrs, "done", 1, nil)
	top := func() *stream.Topology {
		top := stream.New("places")
		both := func(a, b string) string { return a + b }
		top.Stream(asText("payments")).JoinTable(top.Table(asText("customers")), both).To(asText("done"))
		return top
	}
	var log journal
	cfg := configFor(addrs, "one")
	cfg.Workers, cfg.Logger = workers, log.logger()
	require.NoError(t, start(t, &instance{cfg: cfg, top: top}, (*stream.App).RunUntilEnd).wait())
	require.Len(t, log.lines("topics that are joined have equal keys on different partitions"), 1)
}

// A processor that takes long is named, with what helps, by one of the workers that wait for it.
func TestSlowFunctionIsToldOnce(t *testing.T) {
	t.Parallel()
	const workers = 2
	broker := backlog(t, workers, 60, own)
	var log journal
	cfg := configFor(broker.ListenAddrs(), "one")
	cfg.Workers, cfg.Logger, cfg.FetchMaxBytes = workers, log.logger(), 0
	top := lines(func(s stream.Stream[string, string]) stream.Stream[string, string] {
		return s.Process("asking", func(*stream.Operator) asking { return asking{} })
	})
	require.NoError(t, start(t, &instance{cfg: cfg, top: top}, (*stream.App).RunUntilEnd).wait())
	said := log.lines("a function is slow")
	require.Len(t, said, 1)
	require.Regexp(t, `operator=asking made_at=\S*told_test.go:\d+ per_record=\d+ms hint=.*MapAsync`, said[0])
}

// asking is a processor that waits for something.
type asking struct{}

func (asking) Process(ctx *stream.Context[string], r stream.Record[string, string]) error {
	ctx.Emit(after(10 * time.Millisecond)(r.Value))
	return nil
}
