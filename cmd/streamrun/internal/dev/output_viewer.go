package dev

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// A viewer consumes the job's committed output from the earliest offset and displays it, in its own goroutine.
type viewer struct {
	job        job
	client     *client.Consumer
	cancel     context.CancelFunc
	ended      chan struct{} // closed when the goroutine exits; err is valid afterwards
	err        error
	progressed chan struct{} // signaled after each poll

	mu          sync.Mutex
	nextOffsets map[string]map[int32]int64 // by topic and partition; guarded by mu
}

// newViewer starts displaying the job's results.
func newViewer(brokers []string, j job, opts ...kgo.Opt) (*viewer, error) {
	cl, err := client.NewConsumer(client.ReaderBytes, append([]kgo.Opt{
		kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(j.topics()[1:]...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.ClientID("streamrun-viewer"),
	}, opts...)...)
	if err != nil {
		return nil, fmt.Errorf("--brokers: %w", err)
	}
	v := &viewer{
		job: j, client: cl, ended: make(chan struct{}), progressed: make(chan struct{}, 1),
		nextOffsets: map[string]map[int32]int64{},
	}
	ctx, cancel := context.WithCancel(context.Background())
	v.cancel = cancel
	go func() {
		defer close(v.ended)
		for v.err == nil {
			v.err = v.display(cl.PollRecords(ctx, 10_000))
			select {
			case v.progressed <- struct{}{}:
			default:
			}
		}
	}()
	return v, nil
}

func (v *viewer) close() {
	v.cancel()
	<-v.ended
	v.client.Close()
}

// display shows the fetched records and advances nextOffsets.
func (v *viewer) display(fetches kgo.Fetches) error {
	if err := fetches.Err(); err != nil {
		return fmt.Errorf("cannot read results: %w", err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for it := fetches.RecordIter(); !it.Done(); {
		r := it.Next()
		if v.nextOffsets[r.Topic] == nil {
			v.nextOffsets[r.Topic] = map[int32]int64{}
		}
		v.nextOffsets[r.Topic][r.Partition] = r.Offset + 1
		if r.Attrs.IsControl() {
			continue // transaction marker
		}
		if err := v.job.show(r); err != nil {
			return fmt.Errorf("topic %s, partition %d, offset %d: %w", r.Topic, r.Partition, r.Offset, err)
		}
	}
	return nil
}

// finish waits until all currently committed results are displayed. It uses the high watermark: a broker acknowledges a
// commit before writing the transaction markers, so the last stable offset can lag behind committed records.
func (v *viewer) finish(ctx context.Context, admin *kadm.Client) error {
	results := v.job.topics()[1:]
	if len(results) == 0 { // for example, a database sink; an empty list would request all topics
		return nil
	}
	ends, err := admin.ListEndOffsets(ctx, results...)
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		return fmt.Errorf("cannot list end offsets of the output topics: %w", err)
	}
	for !v.reached(ends) {
		select {
		case <-v.progressed:
		case <-v.ended:
			return v.err
		case <-ctx.Done():
			return errors.Join(errors.New("timed out reading the remaining results"), ctx.Err())
		}
	}
	return nil
}

func (v *viewer) reached(ends kadm.ListedOffsets) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	for topic, partitions := range ends {
		for p, end := range partitions {
			if v.nextOffsets[topic][p] < end.Offset {
				return false
			}
		}
	}
	return true
}
