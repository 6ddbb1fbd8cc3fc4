package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/cmd/streamrun/internal/explain"
	"github.com/weirstream/weir/internal/sink/dlq"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// countTimeout limits the time that status spends on dead letters, because it also serves as a health check.
const countTimeout = 5 * time.Second

// openLetters counts the open dead letters of an application in one topic, which others may share.
type openLetters struct {
	Topic  string    `json:"topic"`
	Open   int       `json:"open"`
	Oldest time.Time `json:"oldest,omitzero"` // the first failure
	Error  string    `json:"error,omitempty"` // why the count is incomplete
}

func countOpenLetters(a *cli.Connection, inv *inventory.Inventory) (counts []openLetters) {
	ctx, cancel := context.WithTimeout(context.Background(), countTimeout)
	defer cancel()
	var topics []string
	if a.Topology != nil {
		topics = a.Topology.DeadLetterTopics()
	} else if inv != nil {
		topics = inv.DeadLetters
	}
	for _, name := range topics {
		count := openLetters{Topic: name}
		if err := count.read(ctx, a); err != nil {
			count.Error = err.Error()
		}
		counts = append(counts, count)
	}
	return counts
}

func (o *openLetters) read(ctx context.Context, a *cli.Connection) error {
	topic, err := dlq.Open(ctx, a.Client, o.Topic)
	if err != nil {
		return err
	}
	return topic.Each(ctx, func(l *dlq.Letter) error {
		if l.Status != "" || l.App != a.App {
			return nil
		}
		o.Open++
		if o.Open == 1 || l.FirstSeen.Before(o.Oldest) {
			o.Oldest = l.FirstSeen.UTC()
		}
		return nil
	})
}

func printOpenLetters(w io.Writer, counts []openLetters) {
	for _, c := range counts {
		switch {
		case c.Error != "":
			fmt.Fprintf(w, "dlq        %s: cannot count the dead letters; use streamrun dlq list: %s\n", c.Topic, c.Error)
		case c.Open == 0:
			fmt.Fprintf(w, "dlq        %s: no open dead letters\n", c.Topic)
		default:
			fmt.Fprintf(w, "dlq        %s: %d open, the oldest since %s; streamrun dlq list shows these dead letters\n",
				c.Topic, c.Open, c.Oldest.Format(time.RFC3339))
		}
	}
}

// statusJSON returns the application's status with its pause and its open dead letters.
func statusJSON(a *cli.Connection, s *explain.Snapshot) (any, error) {
	return struct {
		judgedApp
		Paused      time.Time     `json:"paused,omitzero"`
		DeadLetters []openLetters `json:"dead_letters,omitempty"`
	}{judged(s), s.Inventory.Clone().Paused, countOpenLetters(a, s.Inventory)}, nil
}
