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

// patience is for how long topics that users made are asked for again: a broker
// may learn of one seconds after another has created it.
const patience = 10 * time.Second

// exist waits until the brokers know of all these topics, and says which do not
// exist.
func (k *Keeper) exist(ctx context.Context, names []string) error {
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for began, told := time.Now(), false; ; {
		if err := k.Catalog.Load(ctx, names...); err != nil {
			return err
		}
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return k.Catalog.Known(name) != nil })
		if len(names) == 0 {
			return nil
		}
		if time.Since(began) > patience {
			var errs []error
			for _, name := range names {
				errs = append(errs, flow.NoTopic(name))
			}
			return errors.Join(errs...)
		}
		if !told {
			told = true
			k.Log.Info("waiting for topics that do not exist, in case they were just created", "topics", names)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// appear waits until the brokers know of a topic that was just created.
func (k *Keeper) appear(ctx context.Context, name string) (*flow.Topic, error) {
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
			return nil, fmt.Errorf("topic %s was created and did not appear within 30 s: %w", name, ctx.Err())
		case <-tick.C:
		}
	}
}

// heard does what asks the leader of a topic that exists: it may hear of the topic
// later than the broker that said who leads it.
func heard(ctx context.Context, do func() error) error {
	for began := time.Now(); ; {
		err := do()
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || time.Since(began) > patience {
			return err
		}
		if sleep.For(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}
