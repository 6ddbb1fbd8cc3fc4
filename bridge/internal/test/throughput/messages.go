package throughput

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
)

const (
	valueBytes   = 256
	keyCount     = 10_000
	numberDigits = 9 // each value starts with its message's number
)

// generate returns n records with an event ID and a trace context, starting with the number first.
func generate(first, n int) []*kgo.Record {
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = numbered(first + i)
	}
	return records
}

func numbered(n int) *kgo.Record {
	value := fmt.Appendf(make([]byte, 0, valueBytes+16), "%0*d", numberDigits, n)
	for random := rand.NewPCG(1, uint64(n)); len(value) < valueBytes; {
		value = strconv.AppendUint(value, random.Uint64(), 16)
	}
	return &kgo.Record{Key: fmt.Appendf(nil, "key-%d", n%keyCount), Value: value[:valueBytes], Headers: []kgo.RecordHeader{
		{Key: "event-id", Value: fmt.Appendf(nil, "00000000-0000-4000-8000-%012x", n)},
		{Key: "traceparent", Value: fmt.Appendf(nil, "00-%032x-%016x-01", n+1, n+1)},
	}}
}

func (r *run) verifyTopic(ctx context.Context) (duplicates int, _ error) {
	consumer, err := r.client(kgo.ConsumeTopics(r.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return 0, err
	}
	defer consumer.Close()
	return verify(r.messages, func() ([]*kgo.Record, error) {
		wait, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return consumer.PollFetches(wait).Records(), ctx.Err()
	})
}

func (r *run) verifyQueue(ctx context.Context) (duplicates int, _ error) {
	return verify(r.messages, func() ([]*kgo.Record, error) {
		records, ack, err := r.queue.Receive(ctx)
		if err == nil && len(records) > 0 {
			err = ack()
		}
		return records, err
	})
}

// verify reads until it has each of the first count messages, with its key, value and headers.
func verify(count int, read func() ([]*kgo.Record, error)) (duplicates int, _ error) {
	seen, missing := make([]bool, count), count
	for progressed := time.Now(); missing > 0; {
		records, err := read()
		if err != nil {
			return 0, err
		} else if len(records) > 0 {
			progressed = time.Now()
		} else if time.Since(progressed) > 3*time.Minute {
			return 0, fmt.Errorf("%d of %d messages are missing", missing, count)
		}
		for _, got := range records {
			n, err := strconv.Atoi(string(got.Value[:min(numberDigits, len(got.Value))]))
			if err != nil || n < 0 || n >= count || !matches(numbered(n), got) {
				return 0, fmt.Errorf("wrong message: key %q, value %.40q, headers %q", got.Key, got.Value, got.Headers)
			}
			if seen[n] {
				duplicates++
			} else {
				seen[n], missing = true, missing-1
			}
		}
	}
	return duplicates, nil
}

func matches(want, got *kgo.Record) bool {
	for _, h := range want.Headers {
		if !bytes.Equal(stream.Headers(got.Headers).Get(h.Key), h.Value) {
			return false
		}
	}
	return bytes.Equal(want.Key, got.Key) && bytes.Equal(want.Value, got.Value)
}
