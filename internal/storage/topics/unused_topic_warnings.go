package topics

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// usageTimeout bounds an inventory update, and therefore how long it can delay a shutdown.
const usageTimeout = 10 * time.Second

// RecordUsage records in the inventory which inputs have committed offsets and which internal topics are no longer
// used, and warns once about the latter. The caller must repeat it until it returns true.
func (k *Manager) RecordUsage(ctx context.Context, l *Layout) (bool, error) {
	if err := k.Admit(ctx); err != nil { // a bounded run can end without having had a task
		return false, err
	}
	if k.current == nil || k.inventoryDenied {
		return true, nil
	}
	inputs, err := k.committedInputs(ctx, l)
	if err != nil {
		return false, err
	}
	if inputs != nil {
		l.recordStarted(inputs)
	}
	if err := k.writeUsage(ctx, l, inputs); err != nil {
		return denied(err), err
	}
	defer k.admission.lock()()
	k.admission.hasRecordedInputs = inputs != nil
	return inputs != nil, nil
}

// MarkUsage records which internal topics the topology stops or resumes using. It must be called before a task processes records,
// because the marks decide whether a derived table has missed any, and is safe for concurrent use.
func (k *Manager) MarkUsage(ctx context.Context, l *Layout) error {
	a := &k.admission
	defer a.lock()()
	if a.marked || k.current == nil || k.inventoryDenied {
		return nil
	}
	if k.current.UsageDiffers(inventory.Of(k.Plan, l.Tasks)) {
		if err := client.Retry(ctx, k.Log, func() error { return k.writeUsage(ctx, l, nil) }); err != nil && !denied(err) {
			return err
		}
	}
	a.marked = true
	return nil
}

// IsUnrecordedFirstRun reports whether a task has opened, although the inventory listed no inputs at startup, and RecordUsage has not
// written them since.
func (k *Manager) IsUnrecordedFirstRun() bool {
	defer k.admission.lock()()
	return k.admission.marked && k.current != nil && k.current.Inputs == nil && !k.admission.hasRecordedInputs
}

// writeUsage updates the inventory and warns of the changes. inputs is the result of committedInputs.
func (k *Manager) writeUsage(ctx context.Context, l *Layout, inputs []string) error {
	found, err := k.Admin.ListTopics(ctx, k.current.Names()...)
	if err != nil {
		return err
	}
	want := inventory.Of(k.Plan, l.Tasks)
	exists := func(topic string) bool { return !errors.Is(found[topic].Err, kerr.UnknownTopicOrPartition) }
	idOf := k.formerInputIDs(ctx)
	// Only the instance that writes a change warns of it, so a shutdown must not interrupt between the write and the warning.
	caller := ctx
	ctx, cancel := context.WithTimeout(context.WithoutCancel(caller), usageTimeout)
	defer cancel()
	detach := context.AfterFunc(caller, cancel)
	defer detach()
	var unused, reused []string
	inv, wrote, err := k.Inventory.Update(ctx, func(has *inventory.Inventory) (*inventory.Inventory, error) {
		next, l, b := has.RecordUsage(want, inputs, exists, time.Now())
		if inputs != nil {
			next.Structure = inventory.StructureOf(k.Plan)
		} else if len(l) > 0 {
			next, _, _ = has.WithoutFormerInputs(k.Plan).RecordUsage(want, nil, exists, time.Now())
		}
		next.RecordFormerInputs(has.Clone(), idOf)
		if len(l)+len(b) > 0 { // both are empty when Update reads back its own write
			unused, reused = l, b
			detach()
		}
		return next, nil
	})
	if err == nil && wrote { // otherwise another instance warns
		k.warnUnused(ctx, inv, unused)
		k.warnReused(reused, want)
	}
	return err
}

// committedInputs returns the topology's input topics if all their partitions have committed offsets, and nil
// otherwise.
func (k *Manager) committedInputs(ctx context.Context, l *Layout) (inputs []string, err error) {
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

// warnUnused warns about internal topics that the topology no longer uses.
func (k *Manager) warnUnused(ctx context.Context, inv *inventory.Inventory, unused []string) {
	var changelogs []string
	for _, name := range unused {
		switch inv.Topics[name].Role {
		case inventory.Changelog:
			changelogs = append(changelogs, name)
			continue
		case inventory.DatabaseLog:
			k.Log.Warn("the Kafka changelog of a removed or renamed database sink is no longer used; "+
				"records not yet written to the database are skipped; to write them, deploy a release that has the sink under "+
				"its previous name",
				"into", inv.Topics[name].Store, "topic", name)
			continue
		}
		if lost, err := k.hasUnprocessed(ctx, name); err != nil {
			k.Log.Warn("repartition topic is no longer used, and the check for unprocessed records failed; any such records are "+
				"skipped, so compare the topic's end offsets with the application's committed offsets before you delete it",
				"topic", name, "error", err)
		} else if lost {
			k.Log.Warn("repartition topic is no longer used but has unprocessed records; they are skipped; to process them, "+
				"deploy a release that has the operator under its previous name", "topic", name)
		}
	}
	if len(changelogs) > 0 {
		k.Log.Warn("changelog topics are no longer used; a renamed store starts empty unless "+remedy.RenamedName.In(k.Plan.Language())+
			" declares it. Delete the topics if they are not needed", "topics", changelogs)
	}
}

// warnReused warns about stores that are back in use and have missed the records processed in between.
func (k *Manager) warnReused(reused []string, want map[string]inventory.Topic) {
	for _, name := range reused {
		if t := want[name]; t.Role == inventory.Changelog {
			k.Log.Warn("state store was removed from the topology and added back, so it lacks the records processed in "+
				"between; rename the operator to start with empty state", "store", t.Store, "topic", name)
		}
	}
}
