package brokers

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/wait"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// Both ann=10 and bob=10 fail in partition 0, and ann=20 reaches a compacted sink. In partition 1, it is in the second segment, which the
// broker does not search, because the first has had a recent record that was deleted.
func TestRedriveFindsTheLaterRow(t *testing.T) {
	t.Parallel()
	const segmentBytes = 1 << 20
	addrs, now := kafkatest.Shared(t).Addrs(), time.Now()
	halfSegment := []kgo.RecordHeader{{Key: "padding", Value: make([]byte, segmentBytes/2)}}
	for partition := range int32(2) {
		t.Run(fmt.Sprint("partition ", partition), func(t *testing.T) {
			t.Parallel()
			name := fmt.Sprint("rows", partition)
			in, out, failed := name+"-in", name+"-out", name+"-failed"
			kafkatest.CreateTopic(t, addrs, in, 2, map[string]string{"segment.bytes": fmt.Sprint(segmentBytes)})
			kafkatest.CreateTopic(t, addrs, out, 1, map[string]string{"cleanup.policy": "compact"})
			kafkatest.CreateTopic(t, addrs, failed, 1, nil)
			cl := kafkatest.NewClient(t, addrs, kgo.DefaultProduceTopic(in), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.ProducerBatchCompression(kgo.NoCompression()))
			for _, r := range []*kgo.Record{
				{Key: []byte("ann"), Value: []byte("10"), Timestamp: now.Add(-time.Minute)},
				{Key: []byte("bob"), Value: []byte("10"), Timestamp: now.Add(-time.Minute)},
				{Partition: 1, Key: []byte("deleted"), Value: []byte("1"), Timestamp: now},
				{Partition: 1, Key: []byte("old"), Value: []byte("1"), Timestamp: now.Add(-time.Hour), Headers: halfSegment},
				{Partition: partition, Key: []byte("ann"), Value: []byte("20"), Timestamp: now, Headers: halfSegment},
			} {
				require.NoError(t, cl.ProduceSync(t.Context(), r).FirstErr())
			}
			deleted := kadm.Offsets{}
			deleted.AddOffset(in, 1, 1, -1)
			_, err := kadm.NewClient(cl).DeleteRecords(t.Context(), deleted)
			require.NoError(t, err)
			run := func(bad string) {
				top := stream.New(name)
				top.Stream(text(in), stream.OnError(stream.DeadLetter(failed))).TryMap(func(v string) (string, error) {
					if v == bad {
						return "", errors.New("rejected")
					}
					return v, nil
				}).To(text(out))
				newApp(t, addrs, "").runUntilEnd(t, top)
			}

			run("10")
			result, err := dlq.RedriveAll(t.Context(), kafkatest.NewClient(t, addrs), failed, dlq.RedriveOptions{})
			require.NoError(t, err)
			require.Equal(t, dlq.RedriveResult{Redriven: 1, ByTopic: map[string]int{in: 1}, Refused: 1, Outdated: 1}, result)
			run("")
			require.ElementsMatch(t, []string{"old=1", "ann=20", "bob=10"}, read(t, addrs, out))
		})
	}
}

// Ann's 10 and an order fail. Bob's 20 then takes the row that the 10 would have had, and the order's partner expires in the join.
func TestRedriveNeedsConsentForAChangedKeyAndExpiredPartners(t *testing.T) {
	t.Parallel()
	const payments, orders, offers = "unsure-payments", "unsure-orders", "unsure-offers"
	const latest, pairs, failed = "unsure-latest", "unsure-pairs", "unsure-failed"
	addrs, start := kafkatest.Shared(t).Addrs(), time.Now().Add(-time.Hour)
	for _, topic := range []string{payments, orders, offers, pairs, failed} {
		kafkatest.CreateTopic(t, addrs, topic, 1, nil)
	}
	kafkatest.CreateTopic(t, addrs, latest, 1, map[string]string{"cleanup.policy": "compact"})
	at := func(minute time.Duration, topic, key, value string) *kgo.Record {
		return &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Timestamp: start.Add(minute * time.Minute)}
	}
	kafkatest.Produce(t, addrs, at(0, payments, "ann", "10"), at(1, payments, "bob", "20"),
		at(0, offers, "tea", "early"), at(10, offers, "tea", "late"), at(9, orders, "tea", "10"),
		at(15, offers, "milk", "last"), at(15, orders, "milk", "1"))
	var isFixed atomic.Bool
	top, inOrder := stream.New("unsure"), stream.Watermarks(watermark.Bounded(0))
	screened := func(topic string) stream.Stream[string, string] {
		return top.Stream(text(topic), inOrder, stream.OnError(stream.DeadLetter(failed))).TryMap(func(v string) (string, error) {
			if v == "10" && !isFixed.Load() {
				return "", errors.New("rejected")
			}
			return v, nil
		})
	}
	screened(payments).SelectKey(func(string) string { return "all" }).To(text(latest))
	screened(orders).Join("pairs", screened(offers), join.Within(10*time.Minute), func(_, offer string) string { return offer }).
		To(text(pairs))
	_, stop := newApp(t, addrs, t.TempDir()).start(t, top)
	await := func(topic string, want ...string) {
		t.Helper()
		kafkatest.Eventually(t, time.Minute, func() error {
			if got := read(t, addrs, topic); !slices.Equal(got, want) {
				return fmt.Errorf("topic %s has %v instead of %v", topic, got, want)
			}
			return nil
		})
	}
	cl := kafkatest.NewClient(t, addrs)
	redrive := func(allowRepeats bool) (refusals string) {
		skip := func(e *dlq.RedriveError) { refusals += e.Why + "\n" }
		_, err := dlq.RedriveAll(t.Context(), cl, failed, dlq.RedriveOptions{AllowRepeats: allowRepeats, Skip: skip})
		require.NoError(t, err)
		return refusals
	}
	await(latest, "all=20")
	await(pairs, "milk=last")

	isFixed.Store(true)
	require.Contains(t, redrive(false), "topic "+latest+", which records of other keys")
	kafkatest.Eventually(t, time.Minute, wait.Condition("the job has returned the order", func() bool {
		return strings.Contains(redrive(false), "partners in the join may have expired")
	}))
	await(latest, "all=20")
	await(pairs, "milk=last")

	redrive(true)
	await(latest, "all=20", "all=10")
	await(pairs, "milk=last", "tea=late")
	require.NoError(t, stop())
}
