package upgrade

import (
	"encoding/base64"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

const formatWarning = `level=WARN msg="RepartitionFormat (repartition-format) 1 has no effect`

// A formatRecorder collects the first headers of data records and the versions of watermark records, by topic.
type formatRecorder struct {
	mu   sync.Mutex
	seen map[string]bool
}

func (f *formatRecorder) OnProduceRecordBuffered(r *kgo.Record) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case !strings.HasSuffix(r.Topic, "-repartition"):
	case flow.IsWatermarkRecord(r.Headers):
		f.seen[fmt.Sprint(r.Topic, " watermark record ", r.Value[0])] = true
	default:
		f.seen[r.Topic+" header "+r.Headers[0].Key] = true
	}
}

// The header w and offset metadata of version 2 are the present formats where order does not matter. The last release reads them
// in a rollout.
func TestRepartitionFormatDependsOnlyOnOrder(t *testing.T) {
	for format, warnings := range []int{0, 1, 0} {
		addrs := kafkatest.Fake(t).ListenAddrs()
		top := stream.New("app")
		for _, name := range []string{"ordered", "unordered"} {
			kafkatest.CreateTopic(t, addrs, name, 1, nil)
			kafkatest.CreateTopic(t, addrs, name+"-out", 1, nil)
			produce(t, addrs, []*kgo.Record{{Topic: name, Key: []byte("k"), Value: []byte("v")}})
			top.Stream(stream.NewTopic(name, serde.String, serde.String)).Repartition(name + "-hop").
				To(stream.NewTopic(name+"-out", serde.String, serde.String))
		}
		top.AnyOrder("unordered-hop")
		written := &formatRecorder{seen: map[string]bool{}}
		log, err := run(t, addrs, top, t.TempDir(), func(c *stream.Config) {
			c.RepartitionFormat, c.OrderWait, c.Client = format, time.Millisecond, []kgo.Opt{kgo.WithHooks(written)}
		})
		require.NoError(t, err)
		require.Equal(t, warnings, strings.Count(log, formatWarning), format)
		require.Equal(t, map[string]bool{
			"app-ordered-hop-repartition header w2": true, "app-ordered-hop-repartition watermark record 2": true,
			"app-unordered-hop-repartition header w": true, "app-unordered-hop-repartition watermark record 2": true,
		}, written.seen, format)

		versions := map[string]byte{}
		for _, o := range kafkatest.CommittedOffsets(t, addrs, "app").Sorted() {
			metadata, err := base64.RawStdEncoding.DecodeString(o.Metadata)
			require.NoError(t, err)
			versions[o.Topic] = metadata[0]
		}
		require.Equal(t, map[string]byte{
			"ordered": 3, "app-ordered-hop-repartition": 3, "unordered": 2,
			"app-unordered-hop-repartition": 3, // the version follows the task, whose sink depends on order
		}, versions, format)
	}
}
