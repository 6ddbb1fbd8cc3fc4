package steadyrate

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/stream"
)

// abortAndDelayRestore fails the next commit, and delays the replay of changelogs that follows until release is called.
func (w *world) abortAndDelayRestore() (release func()) {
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
	w.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.TxnOffsetCommit}, Err: kerr.TransactionAbortable})
	return func() { close(released) }
}

// The stateless task reopens first, and its fetch request waits for records when the other one resumes where it stopped.
func TestReopenedTaskDoesNotWaitForAnotherTasksFetch(t *testing.T) {
	simulate(t, layout{alone: true}, func(w *world) {
		top := copying()
		top.Table(prices).Updates().To(out)
		w.start(top, stream.ExactlyOnce, &requests{})
		got, cl := w.results(), w.client()
		write := func(topic, value string) {
			require.NoError(w.t, cl.ProduceSync(w.t.Context(), &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte(value)}).FirstErr())
			w.sleep(2 * commitInterval)
		}
		write("prices", "old")
		release := w.abortAndDelayRestore()
		write("orders", "aborted once")
		release()
		write("prices", "new")
		require.Contains(w.t, got.snapshot(), "new")
	})
}

func TestTableJoinFindsRowsThatWereWrittenDuringARestore(t *testing.T) {
	simulate(t, layout{distances: [3]time.Duration{1: 20 * ms}, prices: 1}, func(w *world) {
		top := stream.New("restore")
		top.Stream(orders).JoinTable(top.Table(prices), func(order, price string) string { return order + " " + price }).To(out)
		w.start(top, stream.ExactlyOnce, &requests{})
		got, cl := w.results(), w.client()
		write := func(topic, value string) {
			require.NoError(w.t, cl.ProduceSync(w.t.Context(), &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte(value)}).FirstErr())
			w.sleep(time.Second)
		}
		write("prices", "old")

		release := w.abortAndDelayRestore()
		write("orders", "first")
		write("prices", "new")
		write("orders", "second")
		whileRestoring := got.snapshot()
		release()
		w.sleep(time.Second)
		require.Empty(w.t, whileRestoring)
		require.Equal(w.t, []string{"first old", "second new"}, slices.Sorted(maps.Keys(got.snapshot())))
	})
}
