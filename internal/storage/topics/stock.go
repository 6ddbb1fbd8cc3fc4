package topics

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/storage/inventory"
)

// takeStock compares what internal topics hold, by the app's inventory and the state
// directory, with what the topology needs them for, and keeps what is new.
func (k *Keeper) takeStock(ctx context.Context, l *Layout) error {
	if k.Inventory == nil || k.told {
		return nil
	}
	if err := k.fitLocal(); err != nil {
		return err
	}
	want, ids := inventory.Of(k.Plan, l.Tasks), map[string]string{}
	for name := range want {
		if k.Catalog.Known(name) != nil {
			ids[name] = k.Catalog.ID(name).String()
		}
	}
	err := k.keepInventory(ctx, len(want) > 0)
	if err == nil && k.Catalog.Known(k.Inventory.Topic) != nil {
		err = heard(ctx, func() (err error) {
			k.holds, _, err = k.Inventory.Update(ctx, func(has *inventory.Inventory) (*inventory.Inventory, error) { return has.Fit(want, ids) })
			return err
		})
		l.Added = k.added(k.holds)
	}
	if !denied(err) {
		return err
	}
	k.told = true
	k.Log.Warn("it cannot be kept what the internal topics hold: if a later version of the topology does not fit them, only an "+
		"instance whose state directory has their rows will notice. Let the app create, read and write the topic, or create it, with "+
		"one partition and cleanup.policy=compact", "topic", k.Inventory.Topic, "error", err)
	return nil
}

// added lists the inputs that no version of the topology has read before.
func (k *Keeper) added(has *inventory.Inventory) map[string]bool {
	added := map[string]bool{}
	for _, s := range k.Plan.Subs {
		for _, n := range s.Sources {
			if topic := k.Plan.TopicOf(n); !has.Knows(topic) {
				added[topic] = true
			}
		}
	}
	return added
}

// fitLocal sees to it that the state directory holds what the changelogs do.
func (k *Keeper) fitLocal() error {
	if k.Fit == nil {
		return nil
	}
	var errs []error
	for _, s := range k.Plan.Subs {
		for _, n := range s.Stores {
			errs = append(errs, k.Fit(*n.Store, k.Catalog.ID(k.Plan.ChangelogTopic(n))))
		}
	}
	return errors.Join(errs...)
}

// keepInventory sees to it that the inventory's topic exists, if it is needed, and is
// configured as others are. How many partitions it has does not matter.
func (k *Keeper) keepInventory(ctx context.Context, needed bool) error {
	for _, name := range k.userTopics() {
		if name == k.Inventory.Topic {
			return fmt.Errorf("the topology reads or writes topic %s, in which Weir keeps what the app's internal topics hold: use another", name)
		}
	}
	w := want(k.Inventory.Topic, 1, "compact")
	t, err := k.find(ctx, w.name)
	switch {
	case err != nil:
		return err
	case t != nil:
		w.partitions = t.Partitions
		return k.check(ctx, w, t)
	case needed:
		return k.create(ctx, w)
	}
	return nil
}

// denied reports whether an error is for want of a right, or of what a cluster lets
// its users do: it does not pass, and the app can do without.
func denied(err error) bool {
	for _, no := range []error{
		kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.PolicyViolation, kerr.MessageTooLarge, kerr.RecordListTooLarge,
	} {
		if errors.Is(err, no) {
			return true
		}
	}
	return false
}
