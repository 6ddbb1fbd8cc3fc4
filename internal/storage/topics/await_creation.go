package topics

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// metadataTimeout is how long to wait for a new topic's metadata to propagate, which can take seconds.
const metadataTimeout = 10 * time.Second

// awaitTopics waits up to metadataTimeout for the topics to exist. The error names the missing ones.
func (k *Manager) awaitTopics(ctx context.Context, names []string) error {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for began, logged := time.Now(), false; ; {
		if err := k.Catalog.Load(ctx, names...); err != nil {
			return err
		}
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return k.Catalog.Known(name) != nil })
		if len(names) == 0 {
			return nil
		}
		if time.Since(began) > metadataTimeout {
			var errs []error
			for _, name := range names {
				errs = append(errs, flow.NoTopic(name))
			}
			return errors.Join(errs...)
		}
		if !logged {
			logged = true
			k.Log.Info("required topics were not found; waiting in case they were just created", "topics", names)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// awaitCreated waits until a newly created topic appears in the metadata.
func (k *Manager) awaitCreated(ctx context.Context, name string) (*flow.Topic, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		if t, err := k.find(ctx, name); err == nil && t != nil {
			return t, nil
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("topic %s was created and did not appear in broker metadata within 30 s; check that the "+
				"brokers are healthy, and try again: %w", name, ctx.Err())
		case <-tick.C:
		}
	}
}

// retryUnknownTopic retries do while it fails with UNKNOWN_TOPIC_OR_PARTITION. A partition leader may learn of a new
// topic later than the broker that served the metadata.
func retryUnknownTopic(ctx context.Context, do func() error) error {
	for began := time.Now(); ; {
		err := do()
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || time.Since(began) > metadataTimeout {
			return err
		}
		if sleep.For(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}
