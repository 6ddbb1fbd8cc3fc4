package dataflow

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/stream"
)

// An auction sorts the bids of each bidder, keeps the last one, ranks those by lot, and pairs each change of a ranking with the lot's
// watchers. It runs three times, and loses its state directory in between.
func TestAuctionKafka(t *testing.T) {
	t.Parallel()
	addrs, app := kafkatest.Shared(t).Addrs(), fmt.Sprint("auction-", time.Now().UnixNano())
	bids, watchers, trail, notices := newTopic(app+"-bids"), newTopic(app+"-watchers"), newTopic(app+"-trail"), newTopic(app+"-notices")
	for _, topic := range []topic{bids, watchers, trail, notices} {
		kafkatest.CreateTopic(t, addrs, topic.Name, 3, map[string]string{"retention.ms": "-1"})
	}
	job := func() *stream.Topology {
		top := stream.New(app)
		sorted, _ := top.Stream(bids).SortByTime("sorted", time.Second)
		changes := changesOf(stream.Top(sorted.ToTable("last").GroupBy("by-lot", groupOf), "best", 3, scoreOf, same).Map(joined))
		changes.To(trail)
		changes.Join("watched", top.Stream(watchers), join.Forever(), inner).To(notices)
		return top
	}
	producer := kafkatest.NewClient(t, addrs, kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)))
	rng, rows := rand.New(rand.NewPCG(3, 0)), map[string]string{}
	for run := range int64(3) {
		var input []*kgo.Record
		for i := range int64(200) {
			key, bid := fmt.Sprint(rng.IntN(30)), fmt.Sprintf("%c%d%d", 'a'+rng.IntN(3), rng.IntN(10), i)
			r := &kgo.Record{Topic: bids.Name, Key: []byte(key), Value: []byte(bid), Timestamp: at(10_000*run + i)}
			if rows[key] = bid; i%5 == 0 {
				r.Value = nil
				delete(rows, key)
			}
			input = append(input, r)
		}
		rng.Shuffle(len(input), func(i, j int) { input[i], input[j] = input[j], input[i] })
		for _, lot := range []string{"a", "b", "c"} {
			input = append(input, &kgo.Record{Topic: watchers.Name, Key: []byte(lot), Value: fmt.Append(nil, "w", run), Timestamp: at(0)})
		}
		require.NoError(t, producer.ProduceSync(t.Context(), input...).FirstErr())
		runUntilEnd(t, job(), addrs, t.TempDir())
	}

	current, want := map[string]string{"a": "nil", "b": "nil", "c": "nil"}, []string{}
	for _, partition := range kafkatest.ReadAll(t, addrs, trail.Name, kgo.ReadCommitted()) {
		for _, r := range partition {
			before, after, _ := strings.Cut(string(r.Value), "+")
			require.Equal(t, current[string(r.Key)], before)
			current[string(r.Key)] = after
			for run := range 3 {
				want = append(want, fmt.Sprintf("%s+w%d@%d", r.Value, run, r.Timestamp.UnixMilli()))
			}
		}
	}
	require.Equal(t, bestOf(rows, 3), current)
	require.ElementsMatch(t, want, committed(t, addrs, notices))
}
