package stream

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/serde"
)

// preparation returns what readies the serdes of a topic that is read or written;
// nil if they need nothing, as most.
func preparation[K, V any](t Topic[K, V], write bool) func(ctx context.Context, dry bool) []error {
	key, value := serde.PreparerOf(t.Key), serde.PreparerOf(t.Value)
	if key == nil && value == nil {
		return nil
	}
	return func(ctx context.Context, dry bool) (errs []error) {
		use := serde.Use{Topic: t.Name, Write: write, Dry: dry}
		if value != nil {
			errs = append(errs, value.Prepare(ctx, use))
		}
		if use.Key = true; key != nil {
			errs = append(errs, key.Prepare(ctx, use))
		}
		return errs
	}
}

// How long an app that starts waits for what its serdes need, how long between two
// tries, and how often it says so.
const (
	patience  = time.Minute
	rest      = 500 * time.Millisecond
	complaint = 10 * time.Second
)

// prepareSerdes readies the serdes of all topics, and waits for what passes.
func prepareSerdes(ctx context.Context, plan *graph.Plan, log *slog.Logger) error {
	began, said := time.Now(), time.Time{}
	for {
		err := plan.Prepare(ctx, true) // an app that cannot start leaves nothing behind
		if err == nil {
			err = plan.Prepare(ctx, false)
		}
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return nil // the stop that was asked for is no failure, and Run sees it
		case !flow.Passes(err):
			return err
		case time.Since(began) > patience:
			return fmt.Errorf("what the serdes need has not answered for %v: %w", patience, err)
		}
		if time.Since(said) > complaint {
			said = time.Now()
			log.Warn("the start waits for what the serdes need; trying again", "error", err)
		}
		_ = sleep.For(ctx, rest)
	}
}

// prepareLate readies the serdes of a topic that a record has just been routed to.
func prepareLate[K, V any](t Topic[K, V]) error {
	prepare := preparation(t, true)
	if prepare == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return errors.Join(prepare(ctx, false)...)
}

// checkSchemas finds out whether the serdes of all topics could be readied now. It
// answers before who asks a job for its description gives up.
func checkSchemas(plan *graph.Plan) *describe.Schemas {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	found := &describe.Schemas{Topics: []string{}}
	for _, n := range plan.Nodes {
		if n.Prepare != nil && !slices.Contains(found.Topics, n.Topic) {
			found.Topics = append(found.Topics, n.Topic)
		}
	}
	if err := plan.Prepare(ctx, true); err != nil {
		found.Problem = err.Error()
	}
	return found
}
