package realistic

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// endKey marks the end of an output partition. It is written after the job has stopped.
const endKey = "end of output"

// An outputReader verifies a run's committed output as it arrives, and measures its latency.
type outputReader struct {
	client *kgo.Client
	verify verifier
	done   chan struct{}

	mu        sync.Mutex
	phase     *phase
	start     time.Time     // of a steady phase
	settle    time.Duration // records sent earlier in a steady phase have no latency recorded
	latencies []time.Duration
	outputs   int // input records whose effect has arrived
	ended     int // partitions read up to endKey
	err       error
}

func newOutputReader(addrs []string, topic string, verify verifier, opts ...kgo.Opt) (*outputReader, error) {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond))...)
	if err != nil {
		return nil, err
	}
	r := &outputReader{client: client, verify: verify, done: make(chan struct{}), phase: &phase{}}
	go r.read()
	return r, nil
}

func (r *outputReader) close() {
	r.client.Close()
	<-r.done
}

func (r *outputReader) read() {
	defer close(r.done)
	for {
		fetches := r.client.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		now := time.Now()
		r.mu.Lock()
		fetches.EachRecord(func(record *kgo.Record) { r.check(record, now) })
		if r.err == nil {
			r.err = fetches.Err()
		}
		r.mu.Unlock()
	}
}

func (r *outputReader) check(record *kgo.Record, now time.Time) {
	if r.err != nil {
		return
	}
	if string(record.Key) == endKey {
		r.ended++
		return
	}
	var inputs []int32
	inputs, r.err = r.verify(record.Key, record.Value, r.phase.end)
	r.outputs += len(inputs)
	if r.phase.rate == 0 {
		return
	}
	for _, n := range inputs {
		// Latency counts from the scheduled time, so that a stalled sender does not hide delays.
		if sent := r.phase.sentAfter(n); sent >= r.settle {
			r.latencies = append(r.latencies, now.Sub(r.start)-sent)
		}
	}
}

// begin announces a phase before its records are visible. The previous phase must be complete.
func (r *outputReader) begin(p *phase, start time.Time, settle time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phase, r.start, r.settle, r.latencies = p, start, settle, nil
}

// awaitPhase waits for all output of the current phase, and returns its latencies. It fails if none arrives for stallTimeout.
func (r *outputReader) awaitPhase(ctx context.Context) (latencies []time.Duration, err error) {
	err = r.await(ctx, func() bool {
		latencies = r.latencies
		return r.outputs == r.phase.outputs
	})
	return latencies, err
}

// awaitEnd waits until every partition has been verified up to its endKey.
func (r *outputReader) awaitEnd(ctx context.Context) error {
	missing := 0
	err := r.await(ctx, func() bool {
		missing = r.phase.outputs - r.outputs
		return r.ended == partitions
	})
	if err == nil && missing > 0 {
		return fmt.Errorf("%w: the results of %d records are not in the output topic", errMissing, missing)
	}
	return err
}

func (r *outputReader) await(ctx context.Context, reached func() bool) error {
	progressAt, previous := time.Now(), 0
	for {
		r.mu.Lock()
		ok, outputs, want, err := reached(), r.outputs, r.phase.outputs, r.err
		r.mu.Unlock()
		switch {
		case ok || err != nil:
			return err
		case outputs != previous:
			progressAt, previous = time.Now(), outputs
		case time.Since(progressAt) > stallTimeout:
			return fmt.Errorf("%w: the results of %d of %d records arrived, and no more for %v", errMissing, outputs, want, stallTimeout)
		}
		if err := sleepUntil(ctx, time.Now().Add(10*time.Millisecond)); err != nil {
			return err
		}
	}
}
