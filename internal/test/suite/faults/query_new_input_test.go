package faults

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

//weir:race
func TestQueryWaitsForInputThatTheAppHasYetToFind(t *testing.T) {
	for name, c := range map[string]struct {
		repartitioned bool
		topic         string
		partition     int32
	}{"topic": {false, "b", 0}, "repartitioned topic": {true, "b", 0}, "partition": {true, "a", 1}} {
		t.Run(name, simulated(func(t *testing.T) {
			p := newPatternApp(t)
			var counts stream.Table[string, int64]
			p.of = func(name string) *stream.Topology {
				top := stream.New(name)
				in := top.StreamPattern(stream.NewTopicPattern(p.from(".*"), serde.String, serde.String))
				if c.repartitioned {
					in = in.Repartition("by")
				}
				counts = in.GroupByKey().Count("all").Queried()
				top.StreamPattern(stream.NewTopicPattern("unrelated-.*", serde.String, serde.String)).To(asText(name + "-to"))
				return top
			}
			p.create("a", 1)
			kafkatest.CreateTopic(t, p.addrs, "unrelated-a", 1, nil)
			running := p.start("one", 5*time.Second)
			countAfter := func(topic string, partition int32) (int64, error) {
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				n, _, err := running.app.Store(counts).After(stream.Origin{Topic: topic, Partition: partition}).Get(ctx, "k")
				return n, err
			}
			writeAndCount := func(topic string, partition int32) int64 {
				kafkatest.Produce(t, p.addrs, &kgo.Record{Topic: topic, Partition: partition, Key: []byte("k"), Value: []byte("v")})
				n, err := countAfter(topic, partition)
				require.NoError(t, err)
				return n
			}
			require.EqualValues(t, 1, writeAndCount(p.from("a"), 0))
			if c.partition > 0 {
				p.grow(c.topic)
			} else {
				p.create(c.topic, 1)
			}
			require.EqualValues(t, 2, writeAndCount(p.from(c.topic), c.partition))

			for topic, partition := range map[string]int32{"elsewhere": 0, "unrelated-b": 0, p.from("a"): 2, p.from("c"): -1} {
				_, err := countAfter(topic, partition)
				require.ErrorIs(t, err, stream.ErrInvalidQuery, topic)
			}
			_, err := countAfter(p.from("missing"), 0)
			require.ErrorIs(t, err, stream.ErrStoreUnavailable)
			require.ErrorContains(t, err, "does not read yet")
			require.NoError(t, running.stop())
		}))
	}
}
