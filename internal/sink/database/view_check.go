package database

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/data/tablehooks"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// A ViewCheck verifies that an application may write the tables of its SQL views, and creates the missing ones.
type ViewCheck struct {
	Plan  *graph.Plan
	Admin *kadm.Client // nil if the state comes from a savepoint
	Log   *slog.Logger
}

// Await checks all tables, and waits for unavailable databases. It reports a mismatch as an *inventory.RefusedError.
func (c ViewCheck) Await(ctx context.Context) error {
	if c.Plan.Slice != nil { // the deployment has checked them, under the name of the application
		return nil
	}
	var problems []error
	for _, n := range c.Plan.Nodes {
		if n.Kind != graph.Database || !n.Database.IsView() {
			continue
		}
		check := func(ctx context.Context) error { return c.Table(ctx, n) }
		if err := RetryOutages(ctx, c.Log, n, func() error { return classify(guarded(ctx, check)) }); err != nil {
			problems = append(problems, fmt.Errorf("cannot write to %s: %w", n.Name, err))
		}
	}
	switch {
	case len(problems) == 0:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return &inventory.RefusedError{Err: errors.Join(problems...)}
}

// Table checks any database sink once.
func (c ViewCheck) Table(ctx context.Context, n *graph.Node) error {
	if err := n.Database.Check(ctx); err != nil || !n.Database.IsView() {
		return err
	}
	w := tablehooks.Writer{Log: c.Plan.ChangelogTopic(n), HoldsTable: n.HoldsTable()}
	// Either topic suffices: a restore deletes the log for a while, and an application may be denied an inventory.
	w.HasState = func(ctx context.Context) (bool, error) { return c.hasAny(ctx, inventory.TopicOf(c.Plan.App), w.Log) }
	w.HasLog = func(ctx context.Context) (bool, error) { return c.hasAny(ctx, w.Log) }
	return n.Database.CheckRows(ctx, w)
}

// HasLostRows reports whether the table of a sink lacks rows that were written to it. It follows Await.
func (c ViewCheck) HasLostRows(ctx context.Context, sink *graph.Node) (bool, error) {
	if sink.Database.Losses == nil {
		return false, nil
	}
	var loss tablehooks.Loss
	err := RetryOutages(ctx, c.Log, sink, func() (err error) {
		loss, err = findLoss(ctx, c.Plan, sink)
		return classify(err)
	})
	return loss != tablehooks.NoLoss, err
}

// hasAny reports whether one of some topics exists.
func (c ViewCheck) hasAny(ctx context.Context, topics ...string) (bool, error) {
	if c.Admin == nil {
		return true, nil
	}
	for _, topic := range topics {
		listed, err := c.Admin.ListTopics(ctx, topic)
		if err == nil {
			err = listed[topic].Err
		}
		if !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.TopicAuthorizationFailed) {
			return err == nil, err
		}
	}
	return false, nil
}
