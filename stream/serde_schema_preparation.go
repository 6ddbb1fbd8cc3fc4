package stream

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/serde"
)

// prepareFunc returns a function that calls Prepare on the serdes of t, or nil if neither is a serde.Preparer.
func (t *untypedTopic) prepareFunc(write bool) func(ctx context.Context, dry bool) []error {
	key, value := serde.PreparerOf(t.key), serde.PreparerOf(t.value)
	if key == nil && value == nil {
		return nil
	}
	return func(ctx context.Context, dry bool) (errs []error) {
		use := serde.Use{Topic: t.name, Write: write, Dry: dry}
		if value != nil {
			errs = append(errs, value.Prepare(ctx, use))
		}
		if use.Key = true; key != nil {
			errs = append(errs, key.Prepare(ctx, use))
		}
		return errs
	}
}

// prepareRouted prepares the serdes of a topic when Route first writes to it.
func prepareRouted(t *untypedTopic) error {
	prepare := t.prepareFunc(true)
	if prepare == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return errors.Join(prepare(ctx, false)...)
}

// checkSchemas prepares the serdes of all topics as a dry run. Its timeout is shorter than the time that streamrun
// waits for a job description.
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
