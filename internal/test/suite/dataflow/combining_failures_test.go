package dataflow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

const deadLetterTopic = "dead"

func sumsWithDeadLetters(rest func(*stream.Topology, amounts)) *stream.Topology {
	return job(func(top *stream.Topology, s amounts) { rest(top, s.OnError(stream.DeadLetter(deadLetterTopic))) })
}

// withDeadPartial returns a stopped application that has processed 11 records, and has a dead letter for a partial aggregate of 100 more.
func withDeadPartial(t *testing.T) cluster {
	c := withPartialInFlight(t)
	kafkatest.CreateTopic(t, c.addrs, deadLetterTopic, 1, nil)
	require.NoError(t, c.run(sumsWithDeadLetters(failingMerge)))
	require.Equal(t, map[string]int64{"shop0": 11}, c.latest(sums.Name))
	return c
}

// redrive redrives all open dead letters, and returns them.
func (c cluster) redrive() (letters []dlq.Letter) {
	ctx := c.t.Context()
	a, err := dlq.Begin(ctx, kafkatest.NewClient(c.t, c.addrs, kgo.RecordPartitioner(kgo.ManualPartitioner())), deadLetterTopic, dlq.Redriven)
	require.NoError(c.t, err)
	defer a.End()
	require.NoError(c.t, a.Each(ctx, func(l *dlq.Letter) error {
		if !(&dlq.Filter{}).Match(l) {
			return nil
		}
		letters = append(letters, *l)
		return a.Close(ctx, l, l.Record(deadLetterTopic))
	}))
	require.NoError(c.t, a.Commit(ctx))
	return letters
}

func TestRedrivenPartialIsMergedOnce(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		c := withDeadPartial(t)
		require.Len(t, c.redrive(), 1)
		require.NoError(t, c.run(sumsWithDeadLetters(summed)))
		require.Equal(t, map[string]int64{"shop0": 111}, c.latest(sums.Name))
		require.Empty(t, c.redrive())
	})
}

func TestRedrivenPartialReturnsIfTheReleaseCannotMergeIt(t *testing.T) {
	kafkatest.Simulate(t, func(t *testing.T) {
		c := withDeadPartial(t)
		require.NoError(t, c.run(sumsWithDeadLetters(folded)))
		require.Len(t, c.redrive(), 1)
		require.NoError(t, c.run(sumsWithDeadLetters(folded)))
		require.Len(t, c.redrive(), 1)
		require.NoError(t, c.run(sumsWithDeadLetters(summed)))
		require.Equal(t, map[string]int64{"shop0": 111}, c.latest(sums.Name))
	})
}

func TestRecordWithRejectedTimeJoinsNoAccumulator(t *testing.T) {
	combined := func() *stream.Topology {
		top := stream.New("app")
		top.Stream(in).OnError(stream.DeadLetter(deadLetterTopic)).Combine(func() stream.Combiner[int64, int64] {
			return stream.Combiner[int64, int64]{
				Add:  func(a, v int64, _ bool) int64 { return a + v },
				Emit: func(a int64, emit func(int64)) { emit(a) },
			}
		}).Repartition("by-shop").GroupByKey().Summarize("total", sum).Updates().To(sums)
		return top
	}
	kafkatest.Simulate(t, func(t *testing.T) {
		c := newCluster(t)
		kafkatest.CreateTopic(t, c.addrs, deadLetterTopic, 1, nil)
		require.NoError(t, c.run(combined()))
		kafkatest.SetTopicConfigs(t, c.addrs, repartition, map[string]string{"message.timestamp.after.max.ms": "600000"})
		c.send(10, 1)
		kafkatest.Produce(t, c.addrs,
			&kgo.Record{Topic: in.Name, Key: []byte("shop0"), Value: make([]byte, 8), Timestamp: time.Now().Add(30 * time.Minute)})
		require.NoError(t, c.run(combined()))
		require.Equal(t, map[string]int64{"shop0": 10}, c.latest(sums.Name))
		letters := c.redrive()
		require.Len(t, letters, 1)
		require.EqualValues(t, 10, letters[0].Origin.Offset)
	})
}
