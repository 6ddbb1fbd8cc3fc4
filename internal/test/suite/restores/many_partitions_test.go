package restores

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// Positions that are given per partition are checked with one consumer, or looked up with one request per broker.
func TestPlanChecksSourcePartitionsTogether(t *testing.T) {
	t.Parallel()
	const partitions = 24
	w := newWorld(t, embedded(t))
	w.grow(partitions)
	w.release.NoRegions = true
	w.pay(0, 2)
	w.catchUp(w.release)
	saved := w.take()
	w.moveTo(embedded(t))
	w.produce(w.payments)
	var byOffset, byTime []string
	atOffsets, atTimes := "resumes at offsets", "resumes at offsets"
	for p, records := range kafkatest.ReadAll(t, w.addrs, w.source(), kgo.ReadCommitted()) {
		byOffset = append(byOffset, fmt.Sprintf("%s,%d,%d", w.source(), p, len(records)))
		atOffsets += fmt.Sprint(" ", len(records))
		byTime = append(byTime, fmt.Sprintf("%s,%d,%s", w.source(), p, hour(p%2*2).Format(time.RFC3339))) // before or after all records
		atTimes += fmt.Sprint(" ", p%2*len(records))
	}
	var requests atomic.Int64
	w.fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		if key := kmsg.Key(req.Key()); key == kmsg.ApiVersions || key == kmsg.ListOffsets { // the former once per connection
			requests.Add(1)
		}
		return nil, nil, false
	})
	for want, lines := range map[string][]string{atOffsets: byOffset, atTimes: byTime} {
		requests.Store(0)
		out, err := w.try(options{Savepoint: saved, Sources: w.offsetsFile(lines...)})
		require.NoError(t, err)
		require.Contains(t, out, want)
		require.Less(t, requests.Load(), int64(partitions))
	}
}
