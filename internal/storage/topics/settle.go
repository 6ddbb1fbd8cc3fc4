package topics

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/storage/inventory"
)

// settleTimeout bounds an update of the inventory, and with it the delay of a shutdown.
const settleTimeout = 10 * time.Second

// Settle notes in the inventory what shows only when the topology runs: which inputs
// have offsets, and which internal topics no operator uses any more. It tells the user
// of those, once. Until it returns true it is to be called again.
func (k *Keeper) Settle(ctx context.Context, l *Layout) (bool, error) {
	if k.holds == nil || k.told {
		return true, nil
	}
	inputs, err := k.begun(ctx, l)
	if err != nil {
		return false, err
	}
	found, err := k.Admin.ListTopics(ctx, k.holds.Names()...)
	if err != nil {
		return false, err
	}
	want := inventory.Of(k.Plan, l.Tasks)
	exists := func(topic string) bool { return !errors.Is(found[topic].Err, kerr.UnknownTopicOrPartition) }
	// Only the instance that writes a change warns of it, so a shutdown must not interrupt between the write and the warning.
	caller := ctx
	ctx, cancel := context.WithTimeout(context.WithoutCancel(caller), settleTimeout)
	defer cancel()
	detach := context.AfterFunc(caller, cancel)
	defer detach()
	var left, back []string
	holds, wrote, err := k.Inventory.Update(ctx, func(has *inventory.Inventory) (*inventory.Inventory, error) {
		next, l, b := has.Run(want, inputs, exists, time.Now())
		if len(l)+len(b) > 0 { // else it reads what it has written
			left, back = l, b
			detach()
		}
		return next, nil
	})
	if err != nil {
		return denied(err), err
	}
	if wrote { // else another instance tells it
		k.tellLeft(ctx, holds, left)
		k.tellBack(back, want)
	}
	return inputs != nil, nil
}

// begun lists the topics that the topology reads, nil unless offsets are committed for
// each of their partitions.
func (k *Keeper) begun(ctx context.Context, l *Layout) (inputs []string, err error) {
	offsets, err := k.Admin.FetchOffsets(ctx, k.Plan.App)
	if err != nil {
		return nil, err
	}
	for _, s := range k.Plan.Subs {
		for _, n := range s.Sources {
			topic := k.Plan.TopicOf(n)
			for p := range l.Partitions(topic) {
				if o, ok := offsets.Lookup(topic, p); !ok || o.Err != nil || o.At < 0 {
					return nil, nil
				}
			}
			inputs = append(inputs, topic)
		}
	}
	return inputs, nil
}

// tellLeft warns of internal topics that no operator uses any more.
func (k *Keeper) tellLeft(ctx context.Context, holds *inventory.Inventory, left []string) {
	var changelogs []string
	for _, name := range left {
		switch holds.Topics[name].Role {
		case inventory.Changelog:
			changelogs = append(changelogs, name)
			continue
		case inventory.DatabaseLog:
			k.Log.Warn("no operator writes to a database's log any more: what the database did not have yet is left out unless the operator has "+
				"its former name again", "into", holds.Topics[name].Store, "topic", name)
			continue
		}
		if lost, err := k.unread(ctx, name); err != nil {
			k.Log.Warn("no operator uses a repartition topic any more, and it cannot be told whether all that it holds was processed",
				"topic", name, "error", err)
		} else if lost {
			k.Log.Warn("no operator uses a repartition topic any more, and it holds records that were not processed: they are left out "+
				"unless the operator has its former name again", "topic", name)
		}
	}
	if len(changelogs) > 0 {
		k.Log.Warn("no store uses these changelogs any more: a store that was renamed has started empty. Give it its former name back, "+
			"or delete them when they are not needed", "topics", changelogs)
	}
}

// tellBack warns of stores that are used again: what was processed without them is
// not in them.
func (k *Keeper) tellBack(back []string, want map[string]inventory.Topic) {
	for _, name := range back {
		if t := want[name]; t.Role == inventory.Changelog {
			k.Log.Warn("a store is used again that the version before this one did not have: what that has processed is not in it. Give "+
				"the operator a new name to begin with an empty one", "store", t.Store, "topic", name)
		}
	}
}
