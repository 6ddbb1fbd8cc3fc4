package topics

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// The positions and the message IDs of a database sink belong to one incarnation of its log, which the topic ID identifies. On brokers
// without topic IDs, the inventory has a random ID for each log instead. It must change when the topic is recreated, and never while
// an instance uses it.
//
// An instance that finds the topic missing marks the ID as pending, and then creates the topic. An instance that finds the topic and a
// pending ID assigns one, and only then runs tasks. Both look at the topic after they have read the inventory, whose update fails if
// another write has come in between, so a late mark cannot replace an assigned ID.
//
// A log that was in use before it had an ID keeps the zero topic ID, under which its positions are stored.

// withLogIDs returns a change that also maintains Inventory.LogIDs.
func (k *Manager) withLogIDs(ctx context.Context, l *Layout, change inventoryChange) inventoryChange {
	return func(has *inventory.Inventory) (*inventory.Inventory, error) {
		next, err := change(has)
		if err != nil || next == nil || k.hasTopicIDs() && len(next.LogIDs) == 0 {
			return next, err
		}
		next = new(*next)
		ids := map[string]string{}
		maps.Copy(ids, next.LogIDs)
		maps.DeleteFunc(ids, func(topic, _ string) bool { return !next.Lists(topic) })
		for _, w := range k.internal(l) {
			if w.role == databaseLog && err == nil {
				err = k.updateLogID(ctx, w, ids, has.Lists(w.name))
			}
		}
		next.LogIDs = ids
		return next, err
	}
}

func (k *Manager) hasTopicIDs() bool { return k.Catalog.ID(k.Inventory.Topic) != kadm.TopicID{} }

// updateLogID updates the entry of a log in ids. listed says whether the inventory has known the topic.
func (k *Manager) updateLogID(ctx context.Context, w topicSpec, ids map[string]string, listed bool) error {
	t, err := k.find(ctx, w.name)
	if err != nil {
		return err
	}
	id, recorded := ids[w.name]
	switch {
	case t == nil && id != inventory.PendingID && k.existsAtController(ctx, w):
	case t == nil && k.hasTopicIDs():
		delete(ids, w.name)
	case t == nil:
		ids[w.name] = inventory.PendingID
	case recorded && id == inventory.PendingID:
		ids[w.name] = inventory.NewLogID()
	case !recorded && !listed && !k.hasTopicIDs(): // an administrator has created it, or the inventory was deleted
		bounds, err := topicio.Bounds(ctx, k.Client, topicio.HighWatermark, w.name)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(slices.Collect(maps.Values(bounds)), func(r topicio.Range) bool { return r.To > 0 }) {
			ids[w.name] = inventory.NewLogID()
			break
		}
		k.Log.Warn("the inventory lacks the log of a database sink (its Kafka changelog), and the brokers have no topic IDs by which to "+
			"recognize that topic; if the inventory was deleted, the sink may not find how far it has written, and may write records to "+
			"the database again; in that case, check the database for repeated records", "topic", w.name)
	}
	return nil
}

// existsAtController reports whether a topic exists although a broker has not learned of it yet.
func (k *Manager) existsAtController(ctx context.Context, w topicSpec) bool {
	_, err := k.requestTopic(ctx, w, w.required(w.policy()), true)
	return errors.Is(err, kerr.TopicAlreadyExists)
}
