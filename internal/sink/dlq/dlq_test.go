package dlq

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestRanges(t *testing.T) {
	for text, offsets := range map[string][]int64{"3": {3}, "3-4": {3, 4}, "0,2-5,9": {0, 2, 3, 4, 5, 9}} {
		require.Equal(t, text, rangesOf(offsets))
		var back []int64
		for _, s := range parseRanges(text) {
			for o := s.from; o <= s.to; o++ {
				back = append(back, o)
			}
		}
		require.Equal(t, offsets, back)
	}
	require.Empty(t, parseRanges("x,7-3,-1"))
}

// seedDeadLetters writes n dead letters to two partitions. Every third one has no source topic.
func seedDeadLetters(t *testing.T, addrs []string, n int) *kgo.Client {
	kafkatest.CreateTopic(t, addrs, "dead", 2, nil)
	kafkatest.CreateTopic(t, addrs, "in", 3, nil)
	var list []*kgo.Record
	for i := range n {
		h := func(key, value string) kgo.RecordHeader { return kgo.RecordHeader{Key: key, Value: []byte(value)} }
		r := &kgo.Record{Topic: "dead", Partition: int32(i % 2), Key: []byte(fmt.Sprint("k", i)), Value: []byte(fmt.Sprint("v", i)),
			Timestamp: time.UnixMilli(9_000_000), Headers: []kgo.RecordHeader{
				h("w", "first"), h(CorrelationHeader, fmt.Sprint("c", i)), h(flow.HeaderOperator, fmt.Sprint("op", i%4)),
				h(flow.HeaderAttempts, "2"), h(flow.HeaderFirstSeen, fmt.Sprint(1000*i)), h(flow.HeaderError, "Bad thing"),
			}}
		if i%3 > 0 {
			r.Headers = append(r.Headers, h(flow.HeaderTopic, "in"), h(flow.HeaderPartition, fmt.Sprint(i%3)),
				h(flow.HeaderOffset, fmt.Sprint(i)), h(flow.HeaderTime, fmt.Sprint(i)))
		}
		list = append(list, r)
	}
	kafkatest.Produce(t, addrs, list...)
	return kafkatest.NewClient(t, addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()))
}

func open(t *testing.T, client *kgo.Client, f Filter) (ids []string) {
	topic, err := Open(t.Context(), client, "dead")
	require.NoError(t, err)
	require.NoError(t, topic.Each(t.Context(), func(l *Letter) error {
		if f.Match(l) {
			ids = append(ids, string(l.Key))
		}
		return nil
	}))
	return ids
}

// redriveAll redrives the matching dead letters and returns their count.
func redriveAll(t *testing.T, client *kgo.Client, f Filter) int {
	a, err := Begin(t.Context(), client, "dead", Redriven)
	require.NoError(t, err)
	defer a.End()
	stageRedrive(t, a, f)
	require.NoError(t, a.Commit(t.Context()))
	require.NoError(t, a.Trim(t.Context()))
	return a.Done
}

// stageRedrive redrives the matching dead letters without committing.
func stageRedrive(t *testing.T, a *Actor, f Filter) {
	require.NoError(t, a.Each(t.Context(), func(l *Letter) error {
		r, err := a.Redrive(l)
		if err != nil || !f.Match(l) {
			return nil
		}
		return a.Close(t.Context(), l, r)
	}))
}

func TestRedriveIsIdempotent(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	client := seedDeadLetters(t, addrs, 12)
	require.Len(t, open(t, client, Filter{}), 12)
	require.Equal(t, 2, redriveAll(t, client, Filter{Operator: "op1"})) // 1 and 5; 9 has no source topic
	require.Equal(t, 0, redriveAll(t, client, Filter{Operator: "op1"}))
	require.Equal(t, 6, redriveAll(t, client, Filter{}))
	require.Equal(t, 0, redriveAll(t, client, Filter{}))
	require.ElementsMatch(t, []string{"k0", "k3", "k6", "k9"}, open(t, client, Filter{}))
	got := map[string]bool{}
	for p, part := range kafkatest.ReadAll(t, addrs, "in", kgo.ReadCommitted()) {
		for _, r := range part {
			require.False(t, got[string(r.Key)], "twice: %s", r.Key)
			got[string(r.Key)] = true
			var i int
			_, err := fmt.Sscanf(string(r.Key), "k%d", &i)
			require.NoError(t, err)
			require.Equal(t, i%3, p)
			require.Equal(t, fmt.Sprint("v", i), string(r.Value))
			require.EqualValues(t, i, r.Timestamp.UnixMilli())
			require.Equal(t, "w", r.Headers[0].Key, "the record's own headers come first")
			l := Parse(r)
			require.Equal(t, 2, l.Attempts)
			require.EqualValues(t, 1000*i, l.FirstSeen.UnixMilli())
			require.Equal(t, fmt.Sprint("c", i), l.Correlation())
			require.Equal(t, flow.HeaderOrigin, r.Headers[len(r.Headers)-1].Key, "the origin header must be last")
			require.Equal(t, flow.PlaceOf("in", int32(p), int64(i), int64(i)), l.First)
			edited := Parse(l.Edit("dead", nil, nil, time.UnixMilli(1)))
			require.Equal(t, l.First, edited.First)
		}
	}
	require.Len(t, got, 8)
}

func TestNewActorFencesPreviousActor(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	client := seedDeadLetters(t, addrs, 12)
	first, err := Begin(t.Context(), client, "dead", Redriven)
	require.NoError(t, err)
	defer first.End()
	stageRedrive(t, first, Filter{})
	require.Equal(t, 8, redriveAll(t, client, Filter{}))
	require.ErrorContains(t, first.Commit(t.Context()), "another streamrun command is modifying topic dead")
	n := 0
	for _, part := range kafkatest.ReadAll(t, addrs, "in", kgo.ReadCommitted()) {
		n += len(part)
	}
	require.Equal(t, 8, n)
}

// A read-only command, such as a dry run, does not disturb a running redrive.
func TestOpenDoesNotFenceActor(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	client := seedDeadLetters(t, addrs, 12)
	a, err := Begin(t.Context(), client, "dead", Redriven)
	require.NoError(t, err)
	defer a.End()
	stageRedrive(t, a, Filter{})
	topic, err := Open(t.Context(), client, "dead")
	require.NoError(t, err)
	n := 0
	require.NoError(t, topic.Each(t.Context(), func(l *Letter) error {
		if _, err := topic.Redrive(l); err == nil {
			n++
		}
		return nil
	}))
	require.Equal(t, 8, n)
	require.NoError(t, a.Commit(t.Context()))
	require.True(t, topic.Holds(ID{1, 5}))
	require.False(t, topic.Holds(ID{1, 6}), "it came later")
}

// Four dead letters cannot be redriven. The fifth can, although it exceeds the client's default size limit.
func TestRedriveErrors(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "dead", 1, map[string]string{"max.message.bytes": "5000000"})
	kafkatest.CreateTopic(t, addrs, "in", 1, map[string]string{"max.message.bytes": "4000000"})
	letter := func(topic string, partition, size int) *kgo.Record {
		h := func(key string, value any) kgo.RecordHeader {
			return kgo.RecordHeader{Key: key, Value: []byte(fmt.Sprint(value))}
		}
		return &kgo.Record{Topic: "dead", Value: make([]byte, size), Headers: []kgo.RecordHeader{
			h(flow.HeaderTopic, topic), h(flow.HeaderPartition, partition), h(flow.HeaderOffset, 1), h(flow.HeaderOperator, "parse"),
		}}
	}
	large := kafkatest.NewClient(t, addrs, kgo.ProducerBatchMaxBytes(5_000_000))
	require.NoError(t, large.ProduceSync(t.Context(),
		letter("gone", 0, 1), letter("in", 7, 1), letter("in", 0, 3_999_900), letter("in", 0, 3_000_000), letter("", 0, 1)).FirstErr())

	a, err := Begin(t.Context(), kafkatest.NewClient(t, addrs, kgo.RecordPartitioner(kgo.ManualPartitioner())), "dead", Redriven)
	require.NoError(t, err)
	defer a.End()
	var stay []string
	require.NoError(t, a.Each(t.Context(), func(l *Letter) error {
		r, err := a.Redrive(l)
		var stays *RedriveError
		if errors.As(err, &stays) {
			stay = append(stay, err.Error())
			return nil
		}
		require.NoError(t, err)
		return a.Close(t.Context(), l, r)
	}))
	require.NoError(t, a.Commit(t.Context()))
	require.Equal(t, 1, a.Done)
	require.Len(t, kafkatest.ReadAll(t, addrs, "in", kgo.ReadCommitted())[0], 1)
	require.Equal(t, []string{
		"dead letter 0:0 came from topic gone, which no longer exists",
		"dead letter 0:1 came from partition 7 of topic in, which now has only 1 partitions",
		"dead letter 0:2 has 4000164 bytes, but topic in accepts at most 4000000 (max.message.bytes); " +
			"raise that limit, and run the command again",
		"dead letter 0:4 is a result of operator parse and has no source topic to redrive to",
	}, stay)
	require.ErrorContains(t, a.CheckLimits(&kgo.Record{Value: make([]byte, 5_000_000)}), "topic dead accepts at most 5000000")
}

func TestEdit(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	client := seedDeadLetters(t, addrs, 4)
	a, err := Begin(t.Context(), client, "dead", Replaced)
	require.NoError(t, err)
	defer a.End()
	before, err := a.Find(t.Context(), ID{0, 1})
	require.NoError(t, err)
	require.NoError(t, a.Close(t.Context(), before, before.Edit("dead", before.Key, []byte("better"), time.UnixMilli(5))))
	require.NoError(t, a.Commit(t.Context()))
	require.ErrorContains(t, a.Close(t.Context(), &Letter{ID: before.ID, Status: Replaced}), "was already replaced")

	topic, err := Open(t.Context(), client, "dead")
	require.NoError(t, err)
	var after *Letter
	require.NoError(t, topic.Each(t.Context(), func(l *Letter) error {
		if l.ID == before.ID {
			require.Equal(t, Replaced, l.Status)
		}
		if !l.Edited.IsZero() {
			after = l
		}
		return nil
	}))
	require.Equal(t, "better", string(after.Value))
	require.Empty(t, after.Status)
	after.ID, after.Value, after.Edited = before.ID, before.Value, before.Edited
	require.Equal(t, before, after, "other fields are unchanged")
}

func TestFilters(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	client := seedDeadLetters(t, addrs, 9)
	for name, c := range map[string]struct {
		f    Filter
		want string
	}{
		"operator":    {Filter{Operator: "op3"}, "k3 k7"},
		"topic":       {Filter{Topic: "in", Operator: "op0"}, "k4 k8"},
		"error":       {Filter{Error: "bad THING", Operator: "op2"}, "k2 k6"},
		"other error": {Filter{Error: "good"}, ""},
		"correlation": {Filter{Correlation: "c5"}, "k5"},
		"time":        {Filter{Since: time.UnixMilli(3000), Until: time.UnixMilli(5000)}, "k3 k4"},
		"ids":         {Filter{IDs: []ID{{1, 0}, {0, 2}}}, "k1 k4"},
	} {
		got := open(t, client, c.f)
		require.ElementsMatch(t, strings.Fields(c.want), got, name)
	}
}

// Random commands close random dead letters, and some crash before they commit.
func TestRandomCommandsMatchModel(t *testing.T) {
	seed := tier.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	addrs := kafkatest.Fake(t).ListenAddrs()
	client := seedDeadLetters(t, addrs, 60)
	left := map[string]bool{}
	for i := range 60 {
		left[fmt.Sprint("k", i)] = true
	}
	for range 12 {
		a, err := Begin(t.Context(), client, "dead", []string{Redriven, Purged}[r.IntN(2)])
		require.NoError(t, err)
		var chosen []string
		require.NoError(t, a.Each(t.Context(), func(l *Letter) error {
			if l.Status != "" || r.IntN(6) > 0 {
				return nil
			}
			chosen = append(chosen, string(l.Key))
			return a.Close(t.Context(), l)
		}))
		if r.IntN(3) > 0 { // otherwise simulate a crash
			require.NoError(t, a.Commit(t.Context()))
			for _, k := range chosen {
				delete(left, k)
			}
			require.NoError(t, a.Trim(t.Context()))
		}
		a.End()
		var want []string
		for k := range left {
			want = append(want, k)
		}
		require.ElementsMatch(t, want, open(t, client, Filter{}))
	}
}

func TestMissingTopic(t *testing.T) {
	addrs := kafkatest.Fake(t).ListenAddrs()
	_, err := Open(t.Context(), kafkatest.NewClient(t, addrs), "nowhere")
	require.ErrorContains(t, err, "topic nowhere does not exist")
	require.False(t, errors.Is(err, ErrStop))
}
