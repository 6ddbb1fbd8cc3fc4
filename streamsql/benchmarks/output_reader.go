package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/proc"
)

// An outputReader collects a topic's committed records until its client is closed. It decodes nothing, so that it keeps up with the job.
type outputReader struct {
	client *kgo.Client
	topic  string

	mu       sync.Mutex
	messages []message
	next     [partitions]int64
	cpu      time.Duration // of the job, when the last record arrived
}

func readOutput(addr, topic string, pid int) (*outputReader, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.FetchMaxPartitionBytes(8<<20), kgo.FetchMaxWait(200*time.Millisecond))
	if err != nil {
		return nil, err
	}
	o := &outputReader{client: client, topic: topic}
	go func() {
		// A failed fetch leaves the reader behind, which committed reports.
		for fetches := (kgo.Fetches{}); !fetches.IsClientClosed(); fetches = client.PollFetches(context.Background()) {
			cpu, _, _ := proc.SplitCPU(pid) // 0 once the job has exited
			o.add(fetches, cpu)
		}
	}()
	return o, nil
}

func (o *outputReader) add(fetches kgo.Fetches, cpu time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for r := range fetches.RecordsAll() {
		if o.next[r.Partition] = r.Offset + 1; !r.Attrs.IsControl() {
			o.messages, o.cpu = append(o.messages, message{r.Key, r.Value}), max(o.cpu, cpu)
		}
	}
}

// committed returns all records, or an error if the reader has not reached the last stable offsets yet.
func (o *outputReader) committed(ctx context.Context, admin *kadm.Client) ([]message, error) {
	ends, err := admin.ListCommittedOffsets(ctx, o.topic)
	o.mu.Lock()
	defer o.mu.Unlock()
	for partition, end := range ends[o.topic] {
		if end.Err != nil || o.next[partition] < end.Offset {
			return nil, fmt.Errorf("%s/%d has not been read up to offset %d", o.topic, partition, end.Offset)
		}
	}
	return o.messages, err
}

func (o *outputReader) cpuAtLastRecord() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.cpu
}
