package engine

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// Polling interval and fetch size for counting dead letters.
const (
	dlqCountInterval = 15 * time.Second
	dlqFetchBytes    = 4 << 20
)

// reportDLQMetrics periodically updates the number and age of unresolved dead letters. A failed count does not affect
// processing and is retried at the next interval.
func (e *Engine) reportDLQMetrics(ctx context.Context, topics []string) error {
	cl, err := client.NewKgo(append([]kgo.Opt{kgo.FetchMaxBytes(dlqFetchBytes)}, e.clientOptions()...)...)
	if err != nil {
		return fmt.Errorf("cannot create a Kafka client for dead-letter metrics: %w", err)
	}
	defer cl.Close()
	counts := map[string]*dlq.Counter{}
	for _, topic := range topics {
		counts[topic] = dlq.NewCounter(cl, topic)
	}
	t := time.NewTicker(cmp.Or(e.cfg.Replaced.DLQCountEvery, dlqCountInterval))
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		for topic, counter := range counts {
			e.updateDLQGauges(ctx, topic, counter)
		}
	}
}

// updateDLQGauges sets the gauges of one dead-letter topic. Counting reads the whole topic, so only one instance does
// it.
func (e *Engine) updateDLQGauges(ctx context.Context, topic string, counter *dlq.Counter) {
	if !e.workers.hasFirstTask() {
		e.metrics.DeadLettersOpen.DeleteLabelValues(topic)
		e.metrics.DeadLetterAge.DeleteLabelValues(topic)
		return
	}
	open, oldest, err := counter.Count(ctx)
	if err != nil {
		e.cfg.Log.Debug("dead letters could not be counted", "topic", topic, "error", err)
		if client.Permanent(err) && e.catalog.MarkDenied("READ", topic) {
			e.cfg.Log.Warn("dead-letter metrics are unavailable because the app is not authorized to read the topic; grant the "+
				"ACL with kafka-acls.sh --add --operation Read --topic", "topic", topic, "right", "READ", "error", err)
		}
		return
	}
	age := 0.0
	if open > 0 {
		age = max(time.Since(oldest), 0).Seconds()
	}
	e.metrics.DeadLettersOpen.WithLabelValues(topic).Set(float64(open))
	e.metrics.DeadLetterAge.WithLabelValues(topic).Set(age)
}
