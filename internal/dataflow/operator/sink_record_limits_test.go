package operator

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/serde"
)

const hour = 60 * 60 * 1000

func TestSinkChecksTimestampLimits(t *testing.T) {
	r := newFixture(t)
	s := &Sink[string, string]{
		Node: node, Policy: &flow.Policy{Action: flow.Skip}, Key: serde.String, Value: serde.String,
		Topic: &flow.Topic{Name: "out", Partitions: 1, Limits: flow.Limits{Timed: true, Behind: math.MaxInt64, Ahead: hour}},
	}
	push := func(ms int64) bool {
		before := len(r.sent)
		r.ctx.Time = ms
		s.Push(&r.ctx, "k", "v")
		return len(r.sent) > before
	}
	r.now = 10 * hour
	require.True(t, push(11*hour))
	require.False(t, push(11*hour+1))
	require.EqualValues(t, 1, r.drops(flow.Future))
	r.now++
	require.True(t, push(11*hour+1), "the clock has moved on")
	for _, ms := range []int64{-1, 0, -1 << 60} {
		require.True(t, push(ms))
	}
	require.False(t, push(math.MaxInt64))
	require.EqualValues(t, 1, r.drops(flow.Future))
	require.False(t, push(math.MinInt64), "overflow makes brokers treat it as a future timestamp")
	require.EqualValues(t, 1, r.drops(flow.Past))

	s.Topic.Behind = hour
	require.True(t, push(9*hour+1))
	require.True(t, push(-1), "-1 means no timestamp")
	r.now++
	require.False(t, push(9*hour+1))
	require.False(t, push(math.MinInt64))
	require.EqualValues(t, 2, r.drops(flow.Past))
}

// Results fired early by the end of a bounded run get the wall-clock time. Source records go to the error policy
// instead.
func TestBoundedRunClampsFutureResultTimestamps(t *testing.T) {
	r := newFixture(t)
	s := &Sink[string, string]{
		Node: node, Policy: &flow.Policy{Action: flow.Skip}, Key: serde.String, Value: serde.String,
		Topic: &flow.Topic{Name: "out", Partitions: 1, Limits: flow.Limits{Timed: true, Behind: math.MaxInt64, Ahead: hour}},
	}
	r.task.App, r.now = "app", 10*hour
	for _, c := range []struct {
		bounded bool
		source  *kgo.Record
		want    int64 // 0 if the record is rejected
	}{
		{true, nil, 10 * hour},
		{false, nil, 0},
		{true, &kgo.Record{Topic: "in"}, 0},
		{true, &kgo.Record{Topic: "app-by-day-repartition", Headers: header(flow.CarriedHeader, "")}, 10 * hour},
		{false, &kgo.Record{Topic: "app-by-day-repartition", Headers: header(flow.CarriedHeader, "")}, 0},
	} {
		r.sent, r.ctx.Bounded, r.ctx.Source, r.ctx.Time = nil, c.bounded, c.source, 20*hour
		s.Push(&r.ctx, "k", "v")
		if c.want == 0 {
			require.Empty(t, r.sent)
			require.EqualValues(t, 1, r.drops(flow.Future))
			continue
		}
		require.Equal(t, c.want, r.sent[0].ms)
	}
}

func TestRejectedResultDeadLetterUsesSinkKey(t *testing.T) {
	r := newFixture(t)
	s := &Sink[string, string]{
		Node: node, Policy: &flow.Policy{Action: flow.DeadLetter, Topic: "dlq"}, Key: serde.String, Value: serde.String,
		Topic: &flow.Topic{Name: "out", Partitions: 1, MaxBytes: 1},
	}
	s.Push(&r.ctx, "", "v")
	require.Equal(t, []byte{}, r.sent[0].key)
	s.Topic.MaxBytes, s.Topic.Keyed, r.ctx.NullKey = 0, true, true
	s.Push(&r.ctx, "", "v")
	require.Nil(t, r.sent[1].key)
	require.Contains(t, headerText(r.sent[1].headers),
		"the record has no key, but topic out is compacted and requires one (cleanup.policy)")
}
