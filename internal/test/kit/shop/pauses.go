package shop

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// A Pause is the time between two committed results in one partition.
type Pause struct {
	client.TopicPartition
	From   time.Time
	Length time.Duration
}

// WatchPauses follows the sinks that all releases have, while the traffic runs. stop waits for one more result in each partition that
// has had any, and returns the longest pause. Windows close once a second, so it is never less than that.
func (s *Shop) WatchPauses(ctx context.Context) (stop func() (Pause, error), err error) {
	consumer, err := kgo.NewClient(s.options(kgo.ConsumeTopics(s.App+receipts, s.App+spending, s.App+sales), kgo.WithContext(ctx),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.FetchMaxWait(10*tick))...)
	if err != nil {
		return nil, err
	}
	w := &pauseWatcher{consumer: consumer, began: time.Now(), last: map[client.TopicPartition]time.Time{}}
	watching, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for watching.Err() == nil {
			w.poll(watching)
		}
	}()
	return func() (Pause, error) {
		defer consumer.Close()
		cancel()
		<-ended
		ctx, cancel := context.WithTimeout(ctx, s.Timeout)
		defer cancel()
		now := time.Now()
		for p := range w.last {
			for w.last[p].Before(now) && ctx.Err() == nil {
				w.poll(ctx)
			}
		}
		return w.longest, ctx.Err()
	}, nil
}

type pauseWatcher struct {
	consumer *kgo.Client
	began    time.Time
	last     map[client.TopicPartition]time.Time
	longest  Pause
}

func (w *pauseWatcher) poll(ctx context.Context) {
	w.consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
		p, now := client.Partition(r.Topic, r.Partition), time.Now()
		from, ok := w.last[p]
		if !ok {
			from = w.began
		}
		if w.last[p] = now; now.Sub(from) > w.longest.Length {
			w.longest = Pause{p, from, now.Sub(from)}
		}
	})
}
