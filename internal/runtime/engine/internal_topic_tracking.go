package engine

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/internal/runtime/worker"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/topics"
	"github.com/weirstream/weir/internal/sys/sleep"
)

func (e *Engine) newTopicManager() *topics.Manager {
	k := &topics.Manager{
		Client: e.client, Admin: e.admin, Catalog: e.catalog, Plan: e.cfg.Plan, Log: e.cfg.Log, Release: e.release(),
		Replication: e.cfg.Replication, Overrides: e.cfg.InternalTopicConfig, Instance: e.cfg.Instance, SessionTimeout: e.cfg.SessionTimeout,
		Inventory: &inventory.Log{Topic: inventory.TopicOf(e.cfg.Plan.App), Options: e.clientOptions()},
	}
	if e.local.db != nil {
		k.Fit = e.local.db.Fit
	}
	return k
}

// Backoff between attempts to update the topic inventory.
const (
	inventoryMinBackoff = 100 * time.Millisecond
	inventoryMaxBackoff = 10 * time.Second
)

// updateInventory records the topics in use in the inventory once tasks are running. Processing does not depend on the
// update, so a failure is retried later or at the next start.
func (e *Engine) updateInventory(ctx context.Context) error {
	backoff := sleep.Backoff{Min: inventoryMinBackoff, Max: inventoryMaxBackoff}
	for {
		if backoff.Wait(ctx) != nil {
			return nil
		}
		if e.workers.anyRunning() && e.tryUpdateInventory(ctx) {
			return nil
		}
	}
}

// lastUpdateTimeout bounds how long updateInventoryAfterRound delays a shutdown.
const lastUpdateTimeout = 3 * time.Second

// updateInventoryAfterRound makes up for updateInventory if the workers of a first run have stopped before that has succeeded, or if err
// can stop every start that early. Otherwise the next start could not tell a new input from one that has lost its offsets.
func (e *Engine) updateInventoryAfterRound(ctx context.Context, err error) {
	if isCrash(err) || errors.Is(err, inventory.ErrMustWait) { // a deployment may already be replacing the inventory
		return
	}
	if errors.Is(err, worker.ErrMisplacedKeys) || e.topicManager.IsUnrecordedFirstRun() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastUpdateTimeout)
		defer cancel()
		e.tryUpdateInventory(ctx)
	}
}

func (e *Engine) tryUpdateInventory(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, inventoryMaxBackoff)
	defer cancel()
	done, err := e.topicManager.RecordUsage(ctx, e.layout)
	if err != nil {
		e.cfg.Log.Debug("cannot update the topic inventory", "error", err)
	}
	return done
}
