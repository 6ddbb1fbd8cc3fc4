package topics

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/storage/inventory"
)

// reconcileInventory checks the topology against the local state and the inventory, and records new internal topics.
func (k *Manager) reconcileInventory(ctx context.Context, l *Layout) error {
	if k.Inventory == nil || k.inventoryDenied {
		return nil
	}
	if err := k.checkLocalState(); err != nil {
		return err
	}
	want, ids := k.wantedInventory(l)
	err := k.ensureInventoryTopic(ctx, len(want) > 0)
	if err == nil && k.Catalog.Known(k.Inventory.Topic) != nil {
		err = retryUnknownTopic(ctx, func() (err error) {
			k.current, _, err = k.Inventory.Update(ctx, func(has *inventory.Inventory) (*inventory.Inventory, error) {
				return has.Reconcile(want, ids)
			})
			return err
		})
		l.Added = k.added(k.current)
	}
	if !denied(err) {
		return err
	}
	k.inventoryDenied = true
	k.Log.Warn("cannot maintain the inventory topic (Weir's list of internal topics), so only instances with local state will "+
		"detect incompatible topology changes; grant Create, Read and Write on the topic, or create it with one "+
		"partition and cleanup.policy=compact", "topic", k.Inventory.Topic, "error", err)
	return nil
}

// wantedInventory returns the inventory entries of the topology, and the IDs of those topics that exist.
func (k *Manager) wantedInventory(l *Layout) (want map[string]inventory.Topic, ids map[string]string) {
	want, ids = inventory.Of(k.Plan, l.Tasks), map[string]string{}
	for name := range want {
		if k.Catalog.Known(name) != nil {
			ids[name] = k.Catalog.ID(name).String()
		}
	}
	return want, ids
}

// added lists the inputs that no version of the topology has read before.
func (k *Manager) added(has *inventory.Inventory) map[string]bool {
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

// checkLocalState checks each store's local state against its descriptor and changelog.
func (k *Manager) checkLocalState() error {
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

// ensureInventoryTopic validates the inventory topic, or creates it if needed. Any partition count is accepted.
func (k *Manager) ensureInventoryTopic(ctx context.Context, needed bool) error {
	if err := k.report(k.reservedNameProblems()); err != nil {
		return err
	}
	w := k.inventorySpec()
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

// reservedNameProblems reports a topology that uses the inventory topic as one of its own.
func (k *Manager) reservedNameProblems() []Problem {
	if !slices.Contains(k.userTopics(), k.Inventory.Topic) {
		return nil
	}
	return []Problem{{Topic: k.Inventory.Topic, Kind: Inventory, Fix: "use another topic", Text: fmt.Sprintf(
		"the topology reads or writes topic %s, which is reserved for Weir's metadata about internal topics", k.Inventory.Topic)}}
}

// denied reports whether err is a permanent rejection by an ACL, policy or size limit. The application then runs
// without an inventory.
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
