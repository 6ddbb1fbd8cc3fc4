package brokers

import (
	"crypto/rand"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A broker leaves a batch out of a response in which it does not fit, and nothing in the polled records shows that.
func TestLookupDoesNotOvertakeABatchThatExceedsTheFetchSize(t *testing.T) {
	t.Parallel()
	addrs := kafkatest.Shared(t).Addrs()
	for name, c := range map[string]struct {
		rowBytes, smallRows int
		cfg                 stream.Config
		topic               map[string]string
	}{
		"default":             {rowBytes: 700 << 10},
		"after small records": {rowBytes: 700 << 10, smallRows: 20_000, cfg: stream.Config{MemoryLimit: 64 << 20}},
		"low FetchMaxBytes":   {rowBytes: 20 << 10, cfg: stream.Config{FetchMaxBytes: 10 << 10}},
		"large messages":      {rowBytes: 2 << 20, topic: map[string]string{"max.message.bytes": "4000000"}},
	} {
		t.Run(name, func(t *testing.T) {
			id := "large-batch-" + rand.Text()
			topic := func(suffix string) stream.Topic[string, string] {
				kafkatest.CreateTopic(t, addrs, id+suffix, 1, c.topic)
				return stream.NewTopic(id+suffix, serde.String, serde.String)
			}
			orders, prices := topic("-orders"), topic("-prices")
			cl, at := kafkatest.NewClient(t, addrs, kgo.ProducerBatchCompression(), kgo.ProducerBatchMaxBytes(3<<20)), time.Now()
			put := func(to stream.Topic[string, string], value string, n int) {
				at = at.Add(time.Second)
				records := make([]*kgo.Record, n)
				for i := range records {
					records[i] = &kgo.Record{Topic: to.Name, Key: []byte("k"), Value: []byte(value), Timestamp: at}
				}
				require.NoError(t, cl.ProduceSync(t.Context(), records...).FirstErr())
			}
			found, resume, top := make(chan string, 3), make(chan struct{}), stream.New(id)
			top.Stream(orders).JoinTable(top.Table(prices), func(order, price string) string {
				if found <- price[:3]; order == "slow" {
					<-resume
				}
				return order
			}).To(topic("-out"))
			var fetched fetchedRecords
			c.cfg.Brokers, c.cfg.Workers, c.cfg.StateDir = addrs, 1, t.TempDir()
			c.cfg.Client, c.cfg.Logger = []kgo.Opt{kgo.WithHooks(&fetched)}, slog.New(slog.DiscardHandler)
			app, err := top.Build(c.cfg)
			require.NoError(t, err)
			put(prices, "old", 1+c.smallRows)
			put(orders, "first", 1)
			apptest.Start(t, app.Run)
			require.Equal(t, "old", <-found)
			put(orders, "slow", 1)
			require.Equal(t, "old", <-found)

			// The client buffers this row, and sends no fetch until the worker resumes. The broker then serves the table last.
			before := fetched.Load()
			put(prices, "old", 1)
			require.Eventually(t, func() bool { return fetched.Load() > before }, time.Minute, time.Millisecond)
			put(prices, "new"+strings.Repeat(" ", c.rowBytes), 1)
			put(orders, "last", 1)
			close(resume)
			require.Equal(t, "new", <-found)
		})
	}
}
