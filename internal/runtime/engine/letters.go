package engine

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sink/dlq"
)

// How often dead-letter topics are measured, and how many bytes are fetched of
// them at a time.
const (
	lettersEvery = 15 * time.Second
	lettersFetch = 4 << 20
)

// deadLetterTopics are those of the plan's policies.
func deadLetterTopics(p *graph.Plan) (names []string) {
	seen := map[string]bool{}
	for _, n := range p.Nodes {
		if n.Policy != nil && n.Policy.Action == flow.DeadLetter && !seen[n.Policy.Topic] {
			seen[n.Policy.Topic] = true
			names = append(names, n.Policy.Topic)
		}
	}
	return names
}

// measureLetters tells metrics how many letters are open in dead-letter topics, and
// for how long. What cannot be asked now is asked later: it is of no use to
// processing.
func (e *Engine) measureLetters(ctx context.Context, topics []string) error {
	cl, err := kgo.NewClient(append(e.common(), kgo.FetchMaxBytes(lettersFetch))...)
	if err != nil {
		return fmt.Errorf("cannot make a Kafka client for dead letters: %w", err)
	}
	defer cl.Close()
	counts := map[string]*dlq.Census{}
	for _, topic := range topics {
		counts[topic] = dlq.NewCensus(cl, topic)
	}
	t := time.NewTicker(cmp.Or(e.cfg.Replaced.LettersEvery, lettersEvery))
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		for topic, census := range counts {
			e.measure(ctx, topic, census)
		}
	}
}

// measure sets the gauges of a dead-letter topic, in one of the app's instances:
// each would read the whole topic, and say the same.
func (e *Engine) measure(ctx context.Context, topic string, census *dlq.Census) {
	if !e.hasFirstTask() {
		e.metrics.LettersOpen.DeleteLabelValues(topic)
		e.metrics.LetterAge.DeleteLabelValues(topic)
		return
	}
	open, oldest, err := census.Count(ctx)
	if err != nil {
		e.cfg.Log.Debug("dead letters could not be counted", "topic", topic, "error", err)
		if client.Permanent(err) && e.catalog().Lacks("READ", topic) {
			e.cfg.Log.Warn("the metrics of open dead letters are missing: the brokers do not let the app read their topic; "+
				"grant it the right, as with kafka-acls.sh --add --operation Read --topic", "topic", topic, "right", "READ", "error", err)
		}
		return
	}
	age := 0.0
	if open > 0 {
		age = max(time.Since(oldest), 0).Seconds()
	}
	e.metrics.LettersOpen.WithLabelValues(topic).Set(float64(open))
	e.metrics.LetterAge.WithLabelValues(topic).Set(age)
}

// hasFirstTask reports whether this instance runs the first of the app's tasks,
// which exactly one does.
func (e *Engine) hasFirstTask() bool {
	for _, w := range e.workers {
		if w.State().First {
			return true
		}
	}
	return false
}
