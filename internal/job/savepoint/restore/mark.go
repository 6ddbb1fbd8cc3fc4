package restore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/txn"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// ErrSuperseded reports that another restore of the application began while this one ran.
var ErrSuperseded = errors.New("another restore of this application has begun, so this one stopped; check the outcome of the " +
	"other one before you restore again")

var errLeaseLost = errors.New("the deployment has lost its lease")

// updateInventory applies change to a copy of the inventory. change runs again on its own result, and must then leave it alone.
func (r *restore) updateInventory(ctx context.Context, change func(*inventory.Inventory) error) error {
	return r.retry(ctx, func() error {
		_, _, err := r.topics.Inventory.Update(ctx, func(current *inventory.Inventory) (*inventory.Inventory, error) {
			next := inventory.Inventory{Topics: map[string]inventory.Topic{}}
			if current != nil {
				next = *current
				next.Topics = maps.Clone(current.Topics)
			}
			return &next, change(&next)
		})
		return err
	})
}

func (r *restore) isOwn(mark *inventory.Restore) bool {
	return mark != nil && mark.Attempt == r.mark.Attempt
}

// setMark is step 3. An instance reads the mark after it has joined the group, and the restore looks at the group after it has
// written the mark, so at least one of them sees the other.
func (r *restore) setMark(ctx context.Context) error {
	r.mark.Savepoint, r.mark.Location, r.mark.Attempt = r.manifest.ID, savepoint.Absolute(r.saved.Location), uuid.NewString()
	if err := r.retry(ctx, func() error { return r.topics.CreateInventory(ctx) }); err != nil {
		return err
	}
	return r.updateInventory(ctx, func(inv *inventory.Inventory) error {
		switch {
		case r.isOwn(inv.Restoring):
			return nil
		case r.opts.Holder != "" && !inv.IsHeldBy(r.opts.Holder):
			return errLeaseLost
		case inv.Generation != r.target.control.Generation: // the plan and the safety savepoint are outdated
			return ErrSuperseded
		case inv.Restoring == nil && r.target.control.Restoring != nil:
			return errors.New("an earlier restore was unfinished when this restore was planned, and has ended meanwhile; run restore " +
				"again for a new plan")
		}
		mark := r.mark
		inv.Restoring, inv.Generation = &mark, inv.Generation+1
		return nil
	})
}

// checkMark returns ErrSuperseded unless the mark is still that of this attempt.
func (r *restore) checkMark(ctx context.Context) error {
	return r.retry(ctx, func() error {
		control, err := r.readControl(ctx)
		if err == nil && !r.isOwn(control.Restoring) {
			return ErrSuperseded
		}
		return err
	})
}

// fence is the first half of step 4. Afterwards, no transaction of an instance or of an earlier restore can commit.
func (r *restore) fence(ctx context.Context) (err error) {
	if err := r.checkMark(ctx); err != nil { // do not fence a later restore
		return err
	}
	maxBytes := func(topic string) int32 { return r.topics.Catalog.MaxBytes(topic) } // step 5 replaces the catalog
	if r.producer, err = newProducer(ctx, r.job, r.client, maxBytes); err != nil {
		return err
	}
	return r.abortTransactions(ctx)
}

// abortTransactions aborts what killed instances left open, and waits until no offset commit is pending.
func (r *restore) abortTransactions(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout+r.job.TransactionTimeout)
	defer cancel()
	err := r.retry(ctx, func() error {
		return txn.AbortAll(ctx, r.client, r.plan.App, slices.Collect(maps.Keys(r.target.internal)))
	})
	if err != nil && !client.IsUnsupported(err) { // without the request, the transactions time out
		return fmt.Errorf("cannot abort the open transactions of stopped instances: %w", err)
	}
	return r.retry(ctx, func() error {
		_, err := r.committedOffsets(kadm.RequireStable(ctx))
		return err
	})
}

// withdraw handles a failure of step 3 or 4. The state is intact, so it removes the mark, unless that came from an earlier restore.
func (r *restore) withdraw(ctx context.Context, cause error) error {
	if _, crashed := errors.AsType[crashError](cause); crashed || errors.Is(cause, ErrSuperseded) || r.target.control.Restoring != nil {
		return r.explainInterruption(ctx, cause)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout/4)
	defer cancel()
	if r.topics.Catalog.Known(r.topics.Inventory.Topic) != nil {
		err := r.updateInventory(ctx, func(inv *inventory.Inventory) error {
			if r.isOwn(inv.Restoring) {
				inv.Restoring = nil
			}
			return nil
		})
		if err != nil {
			return r.explainInterruption(ctx, errors.Join(cause, err))
		}
	}
	return fmt.Errorf("%w\nThe application's state was not changed", cause)
}

// explainInterruption adds the remedy to an error that may have left the mark in place.
func (r *restore) explainInterruption(ctx context.Context, cause error) error {
	if errors.Is(cause, ErrSuperseded) {
		return cause
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout/4)
	defer cancel()
	if errors.Is(r.checkMark(ctx), ErrSuperseded) { // being fenced shows as one of many Kafka errors
		if control, err := r.readControl(ctx); err == nil && !r.isOwn(control.Restored) {
			return fmt.Errorf("%w: %w", ErrSuperseded, cause)
		}
	}
	const state = "The restore may be unfinished, and the application refuses to start until it is finished"
	if r.mark.Backup == "" || r.mark.Backup == r.mark.Location {
		return fmt.Errorf("%w\n%s. Run the same command again", cause, state)
	}
	return fmt.Errorf("%w\n%s%s", cause, state,
		remedy.List("run the same command again", "return to the previous state by restoring "+r.mark.Backup))
}

// commit is step 7. Removing the mark is the commit point.
func (r *restore) commit(ctx context.Context) error {
	r.step(7, "verifying and committing")
	if err := r.verify(ctx); err != nil {
		return err
	}
	if err := r.reach(BeforeCommit); err != nil {
		return err
	}
	ids := map[string]string{}
	for name, id := range r.created {
		ids[name] = id.String()
	}
	restored := r.comparison.Restored(r.plan, ids)
	restored.LogIDs = map[string]string{}
	for name, id := range ids {
		if id == noTopicID && restored.Topics[name].Role == inventory.DatabaseLog {
			restored.LogIDs[name] = inventory.NewLogID()
		}
	}
	restored.Inputs = []string{} // inputs without offsets must count as new
	for _, in := range r.inputs {
		if len(in.offsets) > 0 {
			restored.Inputs = append(restored.Inputs, in.topic)
		}
		if in.node.Kind == graph.Source && in.node.Matched {
			restored.Matched = append(restored.Matched, in.topic)
		}
	}
	restored.RecordFormerInputs(r.manifest.Inventory, func(topic string) (id string, isFormer bool) { // the next start adds the IDs
		return "", !slices.ContainsFunc(r.inputs, func(in *input) bool { return in.topic == topic })
	})
	slices.Sort(restored.Inputs)
	slices.Sort(restored.Matched)
	return r.updateInventory(ctx, func(inv *inventory.Inventory) error {
		switch {
		case r.isOwn(inv.Restored):
			return nil
		case !r.isOwn(inv.Restoring):
			return ErrSuperseded
		}
		done := *inv.Restoring
		if r.opts.AcceptGap {
			done.GapAccepted = time.Now().UTC()
		}
		done.Created = slices.Sorted(maps.Values(ids))
		restored.Control = inventory.Control{Generation: inv.Generation, Restored: &done, History: r.history(inv.History)}
		restored.Identities, restored.Paused = r.plan.IdentityPaths(), inv.Paused
		restored.FilledDatabases, restored.StaleSinks = inv.FilledDatabases, r.staleSinks()
		if r.opts.Holder != "" {
			if !inv.IsHeldBy(r.opts.Holder) {
				return errLeaseLost
			}
			restored.Releases = inv.Releases
			if len(restored.StaleSinks) == 0 { // otherwise the deployment goes on to correct them
				restored.Complete()
			}
			restored.SideRun = nil // step 5 has deleted its topics
		}
		*inv = *restored
		return nil
	})
}
