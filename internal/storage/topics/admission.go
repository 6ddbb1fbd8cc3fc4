package topics

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// A topology that cannot run beside the deployed one must not be recorded in the inventory while the group may still reject it: the
// deployed release could then neither restart nor take a savepoint. Only the group can tell, because a static member that has stopped
// looks like one that runs. So if the group has members, Prepare only reserves the names of the topics that it creates, and Admit
// records the topology once the instance has been assigned a task.

// An admission is an inventory update that waits for the group's decision.
type admission struct {
	once sync.Once
	turn chan struct{} // guards the fields below; see lock

	layout *Layout // nil if no update is waiting
	facts  releasecheck.Facts
	marked bool // MarkUsage has succeeded

	hasRecordedInputs bool // RecordUsage has written them
}

// lock uses a channel because it is held during requests, and simulated time stops while a goroutine waits for a mutex.
func (a *admission) lock() (unlock func()) {
	a.once.Do(func() { a.turn = make(chan struct{}, 1) })
	a.turn <- struct{}{}
	return func() { <-a.turn }
}

// mayBeRejected reports whether the group may have members that the topology cannot join.
func (k *Manager) mayBeRejected(ctx context.Context, verdict releasecheck.Verdict) (bool, error) {
	if verdict != releasecheck.StopFirst {
		return false, nil
	}
	running, err := k.HasMembers(ctx)
	if errors.Is(err, kerr.GroupAuthorizationFailed) { // joining explains that better
		return true, nil
	}
	return running, err
}

// reserveTopics is reconcileInventory for a topology that the group may reject. An application reset must still find its topics.
func (k *Manager) reserveTopics(ctx context.Context, l *Layout, facts releasecheck.Facts, missing []topicSpec) error {
	var names []string
	for _, w := range missing {
		names = append(names, w.name)
	}
	k.admission.layout, k.admission.facts = l, facts
	return k.updateAtStartup(ctx, l, func(has *inventory.Inventory) (*inventory.Inventory, error) {
		next := has.Reserve(names)
		next.RecordAccepted(k.Release)
		return next, nil
	})
}

// Admit records the topology in the inventory if Prepare has not. It must be called when the group has accepted the instance, before
// any task opens, and is safe for concurrent use. It keeps the facts of Prepare, because the instance now counts as a running member,
// except for the progress of the deployed release, which has stopped only now.
func (k *Manager) Admit(ctx context.Context) error {
	a := &k.admission
	defer a.lock()()
	if a.layout == nil || k.inventoryDenied {
		return nil
	}
	err := k.tolerateDenial(client.Retry(ctx, k.Log, func() error {
		stopped := func(context.Context) (bool, error) { return false, nil }
		if err := k.gatherProgress(ctx, a.layout, k.current, stopped, &a.facts); err != nil {
			return err
		}
		if err := k.gatherUndrained(ctx, a.layout, k.current, stopped, &a.facts); err != nil {
			return err
		}
		recorded, _, err := k.Inventory.Update(ctx, k.recordTopology(a.layout, a.facts))
		a.layout.Starts = recorded.Starts()
		if err == nil {
			k.enableReductions(recorded)
		}
		return err
	}))
	if err == nil {
		a.layout = nil
	}
	return err
}
