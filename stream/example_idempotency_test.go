package stream_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// exampleT is a minimal testing.TB that lets examples use streamtest.
type exampleT struct{ testing.TB }

func (exampleT) Helper()                           {}
func (exampleT) Log(...any)                        {}
func (exampleT) Name() string                      { return "Example" }
func (exampleT) Cleanup(func())                    {}
func (exampleT) Context() context.Context          { return context.Background() }
func (exampleT) Fatalf(format string, args ...any) { fmt.Printf(format, args...) }

// This example charges payments through a bank API that deduplicates by idempotency key. The stream needs no sink.
func ExampleIdempotencyKey() {
	var done sync.Map // keys that the bank has already executed
	bank := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, known := done.LoadOrStore(r.Header.Get("Idempotency-Key"), true); !known {
			fmt.Println("charged:", r.URL.Path)
		}
	}))
	defer bank.Close()

	charge := func(ctx context.Context, r stream.Record[string, int64]) (struct{}, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("%s/%s/%d", bank.URL, r.Key, r.Value), nil)
		if err != nil {
			return struct{}{}, err
		}
		request.Header.Set("Idempotency-Key", stream.IdempotencyKey(ctx))
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return struct{}{}, stream.Temporary(err) // the bank is unavailable: retry
		}
		defer response.Body.Close()
		switch {
		case response.StatusCode >= 500:
			return struct{}{}, stream.Temporary(fmt.Errorf("the bank returned %s", response.Status))
		case response.StatusCode >= 400: // the payment is rejected: apply the error policy
			return struct{}{}, stream.Permanent(fmt.Errorf("the bank returned %s", response.Status))
		}
		return struct{}{}, nil
	}

	payments := stream.NewTopic("payments", serde.String, serde.Int64)
	top := stream.New("billing")
	top.Stream(payments, stream.OnError(stream.DeadLetter("billing-dlq"))).MapAsyncRecord(16, charge)

	d := streamtest.New(exampleT{}, top, streamtest.CommitEvery(3))
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	d.Send(payments, "ann", 500, now)
	d.Send(payments, "ann", 20, now.Add(time.Second))
	d.Crash() // nothing is committed yet, so the calls are repeated
	d.Finish()

	// Output:
	// charged: /ann/500
	// charged: /ann/20
}
