package faults

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/stream"
)

// An endTxnFault describes how the broker mishandles EndTxn requests.
type endTxnFault struct {
	name     string
	applied  string        // commit, abort, or empty: the broker does nothing
	code     *kerr.Error   // response code; nil drops the response
	duration time.Duration // how long the fault persists; 0 means one request
}

var endTxnFaults = []endTxnFault{
	{name: "committed, reply lost", applied: "commit"},
	{name: "committed, replies lost for long", applied: "commit", duration: 3 * time.Second},
	{name: "request lost"},
	{name: "requests lost for long", duration: 3 * time.Second},
	{name: "aborted, reply lost", applied: "abort"},
	{name: "aborted, replies lost for long", applied: "abort", duration: 3 * time.Second},
	{name: "committed, unknown server error", applied: "commit", code: kerr.UnknownServerError},
	{name: "not committed, unknown server error", code: kerr.UnknownServerError},
	{name: "aborted, unknown server error", applied: "abort", code: kerr.UnknownServerError},
	{name: "committed, timed out", applied: "commit", code: kerr.RequestTimedOut},
	{name: "coordinator is loading", code: kerr.CoordinatorLoadInProgress},
	{name: "fenced", code: kerr.ProducerFenced},
	{name: "committed, fenced", applied: "commit", code: kerr.ProducerFenced},
	{name: "invalid epoch", code: kerr.InvalidProducerEpoch},
	{name: "abortable", code: kerr.TransactionAbortable},
	{name: "concurrent transactions", code: kerr.ConcurrentTransactions},
}

// inject applies the fault from the nth commit on. It returns a counter of affected requests.
func (e endTxnFault) inject(t *testing.T, c *kfake.Cluster, nth int64) (hit *atomic.Int64) {
	t.Helper()
	own := kafkatest.NewClient(t, c.ListenAddrs(), kgo.RequestRetries(0))
	var seen atomic.Int64
	var inner atomic.Bool
	hit = &atomic.Int64{}
	var until time.Time
	c.ControlKey(int16(kmsg.EndTxn), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		req := r.(*kmsg.EndTxnRequest)
		if inner.Load() || !req.Commit && e.duration == 0 {
			return nil, nil, false
		}
		n := seen.Add(1)
		if n < nth || n > nth && !time.Now().Before(until) {
			return nil, nil, false
		}
		hit.Add(1)
		if n == nth {
			until = time.Now().Add(e.duration)
			if e.applied != "" {
				e.apply(t, c, own, *req, &inner)
			}
		}
		if e.code == nil {
			return nil, errors.New("injected connection loss"), true
		}
		resp := req.ResponseKind().(*kmsg.EndTxnResponse)
		resp.ErrorCode = e.code.Code
		return resp, nil, true
	})
	return hit
}

// apply ends the transaction by sending a copy of the request from a separate client.
func (e endTxnFault) apply(t *testing.T, c *kfake.Cluster, own *kgo.Client, req kmsg.EndTxnRequest, inner *atomic.Bool) {
	req.Commit = e.applied == "commit"
	done := make(chan struct{})
	inner.Store(true)
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		resp, err := req.RequestWith(ctx, own)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			t.Errorf("cannot end the transaction from a separate client: %v", err)
		}
		inner.Store(false)
	}()
	c.SleepControl(func() { <-done })
}

// The app must produce the oracle's results for every combination of EndTxn outcome and response.
func TestEndTxnFaults(t *testing.T) {
	t.Parallel()
	for _, e := range endTxnFaults {
		t.Run(e.name, simulated(func(t *testing.T) {
			seed := seedOf(t)
			records := input(rand.New(rand.NewPCG(uint64(seed), 0)), 600)
			c := kafkatest.Fake(t)
			cluster(t, c.ListenAddrs(), records)
			cfg := configOf(c.ListenAddrs())
			cfg.TransactionTimeout = 2 * time.Second
			hit := e.inject(t, c, 3)
			i := start(t, &instance{cfg: cfg}, (*stream.App).RunUntilEnd)
			require.NoError(t, i.wait())
			require.Positive(t, hit.Load(), "the fault was not injected")
			check(t, c.ListenAddrs(), records, i.fs)
		}))
	}
}

// A worker that commits between failures resumes as quickly after the tenth failure as after the first.
func TestRestartsStayQuickWhileCommitsSucceed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		records := input(tier.Random(t), 600)
		c := kafkatest.Fake(t)
		addrs := c.ListenAddrs()
		cluster(t, addrs, records[:50])
		var failNext atomic.Bool
		c.ControlKey(int16(kmsg.EndTxn), func(r kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			if !r.(*kmsg.EndTxnRequest).Commit || !failNext.Swap(false) {
				return nil, nil, false
			}
			resp := r.ResponseKind().(*kmsg.EndTxnResponse)
			resp.ErrorCode = kerr.UnknownServerError.Code
			return resp, nil, true
		})
		i := start(t, &instance{cfg: configOf(addrs)}, (*stream.App).Run)
		awaitCaughtUp(t, addrs)
		for more := range slices.Chunk(records[50:], 50) {
			failNext.Store(true)
			began := time.Now()
			fill(t, addrs, more)
			awaitCaughtUp(t, addrs)
			require.False(t, failNext.Load(), "the fault was not injected")
			require.Less(t, time.Since(began), 2*time.Second) // the longest backoff is at least 2.5 s
		}
		require.NoError(t, i.stop())
		check(t, addrs, records, finish(t, configOf(addrs), i.fs).fs)
	})
}
