package stream_test

import (
	"bytes"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kafkatest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// A journal is a log that may be read while it is written.
type journal struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (j *journal) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.buf.Write(b)
}

// holds returns an error until the log holds text.
func (j *journal) holds(text string) func() error {
	return func() error {
		j.mu.Lock()
		defer j.mu.Unlock()
		if !bytes.Contains(j.buf.Bytes(), []byte(text)) {
			return errors.New(j.buf.String())
		}
		return nil
	}
}

const waits = "windows wait for partitions that have no records"

// perMinute counts values per minute, through a repartition topic.
func perMinute(s watermark.Strategy) *stream.Topology {
	top := stream.New("silent")
	top.Stream(orders, stream.Watermarks(s)).
		GroupBy("by-value", stream.Identity).
		Windowed(window.Tumbling(time.Minute)).
		Count("counts").Final().
		SelectKeyRecord(func(r stream.Record[int64, int64]) string { return r.Window.String() }).
		To(totals)
	return top
}

// runQuietly runs top on a fake broker with records in one of two partitions,
// until the log holds text, and returns what was logged.
func runQuietly(t *testing.T, top *stream.Topology, text string) *journal {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "orders", 2, nil)
	kafkatest.CreateTopic(t, addrs, "totals", 1, nil)
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "orders", Partition: 0, Value: make([]byte, 8), Timestamp: time.UnixMilli(5)})
	var log journal
	cfg := stream.Config{
		Brokers: addrs, StateDir: t.TempDir(), Workers: 2, Logger: slog.New(slog.NewTextHandler(&log, nil)),
	}
	hooks.Override(&cfg, hooks.Replacements{SilentAfter: 20 * time.Millisecond})
	app, err := top.Build(cfg)
	require.NoError(t, err)
	_, stop := running(t, app)
	kafkatest.Eventually(t, time.Minute, log.holds(text))
	stop()
	return &log
}

// Windows that wait for a partition without records look like nothing at all,
// so it is said once.
func TestWindowsThatWaitAreExplained(t *testing.T) {
	log := runQuietly(t, perMinute(watermark.Strategy{}), waits)
	require.NoError(t, log.holds("topic=orders partitions=[1]")())
	require.Equal(t, 1, bytes.Count(log.buf.Bytes(), []byte(waits)), log.buf.String())
	require.NoError(t, log.holds("watermark=none")())
	require.NoError(t, log.holds("stopped: committed, left the group")())
}
