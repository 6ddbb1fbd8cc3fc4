package brokers

import (
	"iter"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/event/shred"
	"github.com/weirstream/weir/internal/data/eventid"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// An order stops the job because a sealed field was renamed, becomes a dead letter, and is redriven while another group reads its topic.
func TestFailedOrderIsNeitherShownNorRepeated(t *testing.T) {
	t.Parallel()
	const in, out, failed = "safe-in", "safe-out", "safe-failed"
	addrs, keys := kafkatest.Shared(t).Addrs(), new(shred.MemoryKeys)
	for _, topic := range []string{in, out, failed} {
		kafkatest.CreateTopic(t, addrs, topic, 1, nil)
	}
	sealed, err := shred.Seal(t.Context(), keys, "ann", struct{ Email string }{"ann@example.com"})
	require.NoError(t, err)
	id := []kgo.RecordHeader{{Key: eventid.IDHeader, Value: []byte("order-1")}}
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: in, Key: []byte("secret-key"), Value: []byte("secret-value"), Headers: id})
	split := func(open func(string) (string, error), opts ...stream.SourceOption) *stream.Topology {
		top := stream.New("safe")
		orders := top.Stream(text(in), opts...).TryMap(open)
		orders.FlatMap(func(string) iter.Seq[string] { return slices.Values([]string{"a", "b", "c"}) }).To(text(out))
		orders.GroupByKey().Count("orders").Queried()
		return top
	}
	renamed := func(string) (string, error) {
		contact, _, err := shred.Sealed[struct{ Address string }](sealed).Open(t.Context(), keys)
		return contact.Address, err
	}

	a := newApp(t, addrs, filepath.Join(t.TempDir(), "state"))
	stopped, err := split(renamed).Build(a.Config)
	require.NoError(t, err)
	err = stopped.Run(t.Context())
	require.ErrorContains(t, err, "has the field Email")
	a.Logger.Error("stopped", "error", err)
	for _, path := range []string{"/healthz", "/readyz"} {
		response := httptest.NewRecorder()
		stopped.Handler(a.reg).ServeHTTP(response, httptest.NewRequest("GET", path, nil))
		require.Equal(t, 503, response.Code)
		require.NotContains(t, response.Body.String()+a.log.String(), "secret-")
	}
	dir, err := os.Stat(a.StateDir)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o700), dir.Mode().Perm())

	policy := stream.OnError(stream.DeadLetter(failed))
	newApp(t, addrs, a.StateDir).runUntilEnd(t, split(renamed, policy))
	cl, read := kafkatest.NewClient(t, addrs), kadm.Offsets{}
	read.AddOffset(in, 0, 1, -1)
	require.NoError(t, kadm.NewClient(cl).CommitAllOffsets(t.Context(), "safe-billing", read))
	var refusal string
	result, err := dlq.RedriveAll(t.Context(), cl, failed, dlq.RedriveOptions{Skip: func(e *dlq.RedriveError) { refusal = e.Error() }})
	require.NoError(t, err)
	require.Zero(t, result.Redriven)
	require.Contains(t, refusal, "group safe-billing")

	_, err = dlq.RedriveAll(t.Context(), cl, failed, dlq.RedriveOptions{AllowRepeats: true})
	require.NoError(t, err)
	newApp(t, addrs, a.StateDir).runUntilEnd(t, split(func(v string) (string, error) { return v, nil }, policy))
	items, ids := kafkatest.ReadAll(t, addrs, out, kgo.ReadCommitted())[0], map[string]bool{}
	for _, item := range items {
		ids[string(eventid.Of(item.Headers))] = true
	}
	require.Len(t, items, 3)
	require.Len(t, ids, 3)
}
