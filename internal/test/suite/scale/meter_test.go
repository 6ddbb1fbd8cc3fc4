//weir:integration

package scale

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A cost is the traffic of a job and its commands during one phase.
type cost struct {
	requests, bytes  map[kmsg.Key]int // bytes in both directions
	records          int              // produced
	repartitionBytes int
	markers          int
}

func total(byKey map[kmsg.Key]int) (n int) {
	for _, v := range byKey {
		n += v
	}
	return n
}

// String includes the kinds of request with the most bytes.
func (c cost) String() string {
	text := fmt.Sprintf("%d requests, %d kB, %d kB repartitioned, %d transactions, %d markers", total(c.requests), total(c.bytes)/1000,
		c.repartitionBytes/1000, c.requests[kmsg.EndTxn], c.markers)
	keys := slices.SortedFunc(maps.Keys(c.bytes), func(a, b kmsg.Key) int { return cmp.Compare(c.bytes[b], c.bytes[a]) })
	for _, key := range keys[:min(len(keys), 4)] {
		text += fmt.Sprintf("; %d %s, %d kB", c.requests[key], key.Name(), c.bytes[key]/1000)
	}
	return text
}

// A meter is a hook that adds up the cost of clients.
type meter struct {
	mu   sync.Mutex
	cost cost
}

// reset returns the cost since its previous call.
func (m *meter) reset() cost {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.cost
	m.cost = cost{requests: map[kmsg.Key]int{}, bytes: map[kmsg.Key]int{}}
	return c
}

func (m *meter) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cost.requests[kmsg.Key(key)]++
	m.cost.bytes[kmsg.Key(key)] += e2e.BytesWritten + e2e.BytesRead
}

func (m *meter) OnProduceBatchWritten(_ kgo.BrokerMetadata, topic string, _ int32, batch kgo.ProduceBatchMetrics) {
	const batchHeaderBytes = 61
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cost.records += batch.NumRecords
	if strings.HasSuffix(topic, "-repartition") {
		m.cost.repartitionBytes += batchHeaderBytes + batch.CompressedBytes
	}
}
