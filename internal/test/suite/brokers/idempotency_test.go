package brokers

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/childapp"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// TestMain also serves as the entry point of the child processes that tests kill.
func TestMain(m *testing.M) {
	if childapp.IsChild() {
		os.Exit(childapp.Run(func(c childapp.Config, _ *stream.Config) (*stream.Topology, error) { return payments(c.Job), nil }))
	}
	os.Exit(m.Run())
}

const paymentsTopic = "calls-payments"

// payments charges each payment at the bank, then books it in a downstream task that has no sink.
func payments(bank string) *stream.Topology {
	top := stream.New("calls")
	top.Stream(stream.NewTopic(paymentsTopic, serde.String, serde.Int64)).
		MapAsyncRecord(8, callBank(bank+"/charge")).
		SelectKey(func(n int64) string { return fmt.Sprint(n % 7) }).
		Repartition("by-account").
		MapAsyncRecord(8, callBank(bank+"/book"))
	return top
}

// callBank returns a MapAsyncRecord function that posts the record's value to a bank endpoint.
func callBank(what string) func(context.Context, stream.Record[string, int64]) (int64, error) {
	return func(ctx context.Context, r stream.Record[string, int64]) (int64, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("%s/%d", what, r.Value), nil)
		if err != nil {
			return 0, err
		}
		request.Header.Set("Idempotency-Key", stream.IdempotencyKey(ctx))
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			return 0, stream.Temporary(err)
		}
		defer answer.Body.Close()
		switch {
		case answer.StatusCode >= http.StatusInternalServerError:
			return 0, stream.Temporary(fmt.Errorf("bank returned %s", answer.Status))
		case answer.StatusCode >= http.StatusBadRequest:
			return 0, stream.Permanent(fmt.Errorf("bank returned %s", answer.Status))
		}
		return r.Value, nil
	}
}

// The app is killed while it waits for responses to executed requests. Repeated requests must carry the same
// idempotency keys, so that each payment is charged once and booked once.
func TestIdempotencyKeysSurviveKill(t *testing.T) {
	t.Parallel()
	broker := kafkatest.Shared(t)
	kills, answers := 3, 60
	if tier.Thorough() {
		kills = 30
	}
	n := (kills + 1) * answers
	kafkatest.CreateTopic(t, broker.Addrs(), paymentsTopic, 4, nil)
	var records []*kgo.Record
	for i := range n {
		value, err := serde.Int64.Append(nil, int64(i))
		require.NoError(t, err)
		records = append(records, &kgo.Record{Topic: paymentsTopic, Partition: int32(i % 4), Key: fmt.Append(nil, i%50), Value: value})
	}
	kafkatest.Produce(t, broker.Addrs(), records...)

	b := newBank()
	server := httptest.NewServer(b)
	t.Cleanup(server.Close)
	dir := t.TempDir()
	app := childapp.NewInstances(1, dir)[0]
	t.Cleanup(func() {
		if app.Live() {
			app.Kill()
		}
	})
	start := func(once bool) {
		require.NoError(t, app.Start(dir, childapp.Config{
			Job: server.URL, Brokers: broker.Addr(), Workers: 2, Commit: 50 * time.Millisecond, Once: once,
		}, func(time.Time, childapp.EventKind, string, string) {}))
	}
	random := tier.Random(t)
	for range kills {
		b.allowResponses(random.IntN(answers))
		start(false)
		select {
		case <-b.held:
		case <-time.After(2 * time.Minute):
			t.Fatalf("the app stopped calling the bank: %s", app.Unexpected())
		}
		app.Kill()
	}
	b.allowResponses(-1)
	start(true)
	require.NoError(t, app.End(t.Context(), 3*time.Minute))

	b.mu.Lock()
	defer b.mu.Unlock()
	require.Empty(t, b.violations)
	require.Len(t, b.executed, 2*n)
	for request, times := range b.executed {
		require.Equal(t, 1, times, request)
	}
	t.Logf("%d requests for %d payments, %d of them repeated", b.received, n, b.repeated)
	require.GreaterOrEqual(t, b.repeated, kills, "each kill must have left something to repeat")
}
