package topics

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// checkTopology compares the topology with the inventory, the committed offsets and the local state. It changes nothing in Kafka,
// and returns the verdict and the facts for reconcileInventory.
func (k *Manager) checkTopology(ctx context.Context, l *Layout) (releasecheck.Verdict, releasecheck.Facts, error) {
	if k.Inventory == nil {
		return releasecheck.Rolling, releasecheck.Facts{}, nil
	}
	facts, c, err := k.awaitOldMembers(ctx, l)
	if err != nil {
		return "", facts, err
	}
	for _, warning := range c.Warnings {
		k.Log.Warn(warning)
	}
	k.resume, l.Starts, l.Revisions = c.Resume, c.Next.Starts(), c.Next.Revisions()
	l.Outline = c.Next.Outline
	return c.Verdict, facts, k.checkLocalState()
}

// compareAtStartup compares the topology with the inventory. The facts are read later than the inventory, so they may include rows
// that another instance of this topology has written since it recorded itself. A refusal therefore stands only if the entries of the
// inventory are still the same.
func (k *Manager) compareAtStartup(ctx context.Context, l *Layout) (facts releasecheck.Facts, c *releasecheck.Comparison, _ error) {
	var has *inventory.Inventory
	for {
		latest, err := k.readableInventory(ctx)
		if latest.MustWait(k.Release) {
			err = inventory.ErrMustWait
		}
		if err != nil || c != nil && latest.SameTopics(has) {
			return facts, c, err
		}
		has = latest
		if c, facts, err = k.decide(ctx, l, has, false); err != nil || c.StartErr() == nil {
			return facts, c, err
		}
	}
}

// readableInventory is like ReadInventory, but returns nil if the application may not use the topic. reconcileInventory warns of that.
func (k *Manager) readableInventory(ctx context.Context) (*inventory.Inventory, error) {
	if k.Inventory == nil || k.inventoryDenied || len(k.reservedNameProblems()) > 0 {
		return nil, nil
	}
	has, err := k.ReadInventory(ctx)
	if denied(err) {
		return nil, nil
	}
	return has, err
}

// reconcileInventory records the topology's internal topics.
func (k *Manager) reconcileInventory(ctx context.Context, l *Layout, facts releasecheck.Facts) error {
	return k.updateAtStartup(ctx, l, k.recordTopology(l, facts))
}

// An inventoryChange is an argument of inventory.Log.Update.
type inventoryChange = func(*inventory.Inventory) (*inventory.Inventory, error)

// recordTopology returns the change that records the topology. It compares again, because another instance may have written the
// inventory since checkTopology.
func (k *Manager) recordTopology(l *Layout, facts releasecheck.Facts) inventoryChange {
	facts.IDs = k.topicIDs(l)
	return func(has *inventory.Inventory) (*inventory.Inventory, error) {
		if has.MustWait(k.Release) {
			return nil, inventory.ErrMustWait
		}
		c := releasecheck.Compare(k.Plan, l.Tasks, has, facts)
		if len(c.Exclusive) > 0 {
			c.Next.OutdateOthers(k.Release)
		}
		c.Next.RecordAccepted(k.Release)
		c.Next.RecordStart(k.Release)
		c.Next.Identities = k.Plan.IdentityPaths()
		k.beginHistory(has, c.Next, facts)
		return c.Next, c.StartErr()
	}
}

// updateAtStartup changes the inventory, and copies to l what the tasks need to know of the result.
func (k *Manager) updateAtStartup(ctx context.Context, l *Layout, change inventoryChange) error {
	if k.Inventory == nil || k.inventoryDenied {
		return nil
	}
	err := k.ensureInventoryTopic(ctx, true)
	if err == nil {
		err = retryUnknownTopic(ctx, func() (err error) {
			k.current, _, err = k.Inventory.Update(ctx, k.withLogIDs(ctx, l, change))
			return err
		})
		if l.Added = k.added(k.current); k.current != nil {
			l.recordStarted(k.current.Inputs)
			l.returning = k.returning(k.current)
			l.LogIDs, l.Starts, l.History = k.current.LogIDs, k.current.Starts(), k.current.History
			if l.Generation = k.current.Generation; k.current.Restored != nil {
				l.Restored = k.current.Restored.Created
			}
		}
	}
	k.enableReductions(k.current) // also if it could be read, but not written
	return k.tolerateDenial(err)
}

// enableReductions applies the recorded inventory to the operators. A side run follows that of its application instead of its own.
func (k *Manager) enableReductions(recorded *inventory.Inventory) {
	if k.Plan.Slice == nil {
		recorded.EnableReductions(k.Plan)
	}
}

const withoutInventory = "only instances with local state will detect incompatible topology changes, and only tasks with internal topics " +
	"will detect lost offsets"

// tolerateDenial returns err, unless it shows that the application must run without an inventory.
func (k *Manager) tolerateDenial(err error) error {
	if !denied(err) {
		return err
	}
	k.inventoryDenied = true
	k.Log.Warn("cannot maintain the inventory topic (Weir's list of internal topics), so "+withoutInventory+"; grant Create, Read "+
		"and Write on the topic, or create it with one partition and cleanup.policy=compact", "topic", k.Inventory.Topic, "error", err)
	return nil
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
	err := errors.Join(errs...)
	if _, ok := errors.AsType[incompatibleState](err); ok {
		return &inventory.RefusedError{Err: err}
	}
	return err
}

// incompatibleState is the error of Manager.Fit for a descriptor that does not match the local rows.
type incompatibleState interface {
	error
	IncompatibleState()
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
