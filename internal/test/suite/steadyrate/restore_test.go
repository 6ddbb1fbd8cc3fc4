package steadyrate

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/stream"
)

// abortAndDelayRestore fails the next commit, and delays the restore that follows.
func (w *world) abortAndDelayRestore() (release func()) {
	w.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.TransactionAbortable})
	return w.delayRestore()
}

// delayRestore delays the replay of changelogs until release is called.
func (w *world) delayRestore() (release func()) {
	released := make(chan struct{})
	isChangelog := func(t kmsg.FetchRequestTopic) bool {
		return strings.HasSuffix(w.cluster.TopicIDInfo(t.TopicID).Topic, "-changelog")
	}
	w.cluster.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		if w.cluster.KeepControl(); slices.ContainsFunc(r.(*kmsg.FetchRequest).Topics, isChangelog) {
			w.cluster.SleepControl(func() { <-released })
		}
		return nil, nil, false
	})
	return func() { close(released) }
}

// The stateless task reopens first, and its fetch request waits for records when the other one resumes where it stopped.
func TestReopenedTaskDoesNotWaitForAnotherTasksFetch(t *testing.T) {
	simulate(t, layout{alone: true}, func(w *world) {
		top := copying()
		top.Table(prices).Updates().To(out)
		w.start(top, stream.ExactlyOnce, &requests{})
		got, write := w.results(), w.writer(2*commitInterval)
		write("prices", "old", 1)
		release := w.abortAndDelayRestore()
		write("orders", "aborted once", 1)
		release()
		write("prices", "new", 1)
		require.Contains(w.t, got.snapshot(), "new")
	})
}

func TestTableJoinFindsRowsThatWereWrittenDuringARestore(t *testing.T) {
	simulate(t, layout{distances: [3]time.Duration{1: 20 * ms}, prices: 1}, func(w *world) {
		top := stream.New("restore")
		top.Stream(orders).JoinTable(top.Table(prices), func(order, price string) string { return order + " " + price }).To(out)
		w.start(top, stream.ExactlyOnce, &requests{})
		got, write := w.results(), w.writer(time.Second)
		write("prices", "old", 1)

		release := w.abortAndDelayRestore()
		write("orders", "first", 1)
		write("prices", "new", 1)
		write("orders", "second", 1)
		whileRestoring := got.snapshot()
		release()
		w.sleep(time.Second)
		require.Empty(w.t, whileRestoring)
		require.Equal(w.t, []string{"first old", "second new"}, slices.Sorted(maps.Keys(got.snapshot())))
	})
}

// The first poll may end before the table's partition. The order of partitions in a response is random.
func TestTableJoinFindsRowsBehindABacklogAfterARestore(t *testing.T) {
	for range 8 {
		simulate(t, layout{alone: true}, func(w *world) {
			checks, write := w.checkPrices(300, stream.ExactlyOnce), w.writer(time.Second)
			write("prices", "1", 1)
			release := w.abortAndDelayRestore()
			write("orders", "1", 1) // looked up twice
			write("prices", "2", 1)
			write("orders", "2", overQueueLimit)
			release()
			checks.requireExact(w, 2+overQueueLimit)
		})
	}
}

// groupClient is a client hook that passes on the clients of workers.
type groupClient chan *kgo.Client

func (g groupClient) OnNewClient(cl *kgo.Client) {
	if cl.OptValue(kgo.ConsumerGroup) != "" {
		g <- cl
	}
}

func TestNewLeaderIsCheckedForTruncation(t *testing.T) {
	job := func() *stream.Topology {
		top := stream.New("truncation")
		top.Table(prices).Updates().To(out)
		return top
	}
	for name, restore := range map[string]time.Duration{"after the restore": time.Second, "during the restore": 5 * time.Second} {
		t.Run(name, func(t *testing.T) {
			simulate(t, layout{}, func(w *world) {
				w.config = withInterval(10 * ms)
				got, write, first := w.results(), w.writer(5*time.Second), w.launch(job())
				write("prices", "old", 1)
				first.Stop()

				time.AfterFunc(restore, w.delayRestore())
				worker := make(groupClient, 8)
				w.config = func(cfg *stream.Config) { cfg.Client = append(cfg.Client, kgo.WithHooks(worker)) }
				var starting sync.WaitGroup
				starting.Go(func() { w.start(job(), stream.ExactlyOnce, &requests{}) })
				w.sleep(3 * time.Second)
				asked := w.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetForLeaderEpoch}, Topic: "prices", Observe: true, Count: -1})
				require.NoError(w.t, w.cluster.MoveTopicPartition("prices", 0, 1))
				(<-worker).ForceMetadataRefresh() // as after an error on any other partition
				starting.Wait()
				write("prices", "new", 1)
				require.Contains(w.t, got.snapshot(), "new")
				require.Positive(w.t, asked.Hits(), "requests for the end of the consumed leader epoch")
			})
		})
	}
}
