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

// An exampleT stands for the t of a test.
type exampleT struct{ testing.TB }

func (exampleT) Helper()                           {}
func (exampleT) Log(...any)                        {}
func (exampleT) Name() string                      { return "Example" }
func (exampleT) Cleanup(func())                    {}
func (exampleT) Context() context.Context          { return context.Background() }
func (exampleT) Fatalf(format string, args ...any) { fmt.Printf(format, args...) }

// Payments are charged by a bank that executes each key once. The chain ends in the call.
func ExampleIdempotencyKey() {
	var done sync.Map // what a bank keeps in its database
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
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			return struct{}{}, stream.Temporary(err) // the bank is away: the app waits
		}
		defer answer.Body.Close()
		switch {
		case answer.StatusCode >= 500:
			return struct{}{}, stream.Temporary(fmt.Errorf("the bank says %s", answer.Status))
		case answer.StatusCode >= 400: // it will never take this one: the error policy decides
			return struct{}{}, stream.Permanent(fmt.Errorf("the bank says %s", answer.Status))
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
	d.Crash() // nothing is committed yet: what was called for is called for again
	d.Finish()

	// Output:
	// charged: /ann/500
	// charged: /ann/20
}
