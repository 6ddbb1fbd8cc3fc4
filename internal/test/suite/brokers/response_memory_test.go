package brokers

import (
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// responseSizes is a hook that counts the records of a topic in each fetch response of a single broker.
type responseSizes struct {
	topic string

	mu      sync.Mutex
	isNew   bool // the latest response has had no batch of the topic yet
	records []int64
}

func (s *responseSizes) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isNew = s.isNew || kmsg.Key(key) == kmsg.Fetch
}

func (s *responseSizes) OnFetchBatchRead(_ kgo.BrokerMetadata, topic string, _ int32, batch kgo.FetchBatchMetrics) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if topic != s.topic {
		return
	}
	if s.isNew {
		s.records, s.isNew = append(s.records, 0), false
	}
	s.records[len(s.records)-1] += int64(batch.NumRecords)
}

// The source's records take over ten times their size when they are decoded, and those of the repartition topic hardly more than theirs.
// Each response for the source leads to many for the repartition topic. The embedded broker would ignore the size limit of a response.
func TestResponsesFitTheirBudgetWhileTopicsAlternate(t *testing.T) {
	t.Parallel()
	const records, memoryLimit, responseBudget = 150_000, 64 << 20, 4 << 20
	addrs, padding := kafkatest.Shared(t).Addrs(), strings.Repeat("x", 3000)
	source, processed := backlogTopic(t, addrs, 1, records, 0, time.Now()), 0
	top := stream.New("alternate-" + rand.Text())
	top.Stream(source).SelectKey(func(string) string { return rand.Text() }).Map(func(string) string { return padding }).
		Repartition("padded", stream.Partitions(64)).
		Filter(func(string) bool { processed++; return false }).To(backlogTopic(t, addrs, 1, 0, 0, time.Now()))
	a, sizes := newApp(t, addrs, t.TempDir()), &responseSizes{topic: source.Name}
	a.MemoryLimit, a.Client = memoryLimit, []kgo.Opt{kgo.WithHooks(sizes)}
	a.runUntilEnd(t, top)

	require.Equal(t, records, processed)
	largest := slices.Max(sizes.records[1:]) // the first request precedes any sample
	require.Less(t, largest*client.RecordOverhead, int64(responseBudget*5/4), "records per response: %v", sizes.records)
}
