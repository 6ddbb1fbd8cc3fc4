package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/sink/database"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// databaseDrainTimeout bounds how long shutdown waits for database sinks to catch up. The next start writes the
// remaining rows.
const databaseDrainTimeout = 5 * time.Second

// databaseCheckTimeout bounds one attempt to validate a database. A database behind a proxy may never respond.
const databaseCheckTimeout = 30 * time.Second

// checkDatabases validates all sink databases before processing starts. It waits for databases that are unavailable.
func (e *Engine) checkDatabases(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, s := range e.cfg.Plan.Subs {
		for _, n := range s.Databases {
			e.health.setPhase("for the database of " + n.Name)
			if !n.Database.IsView() {
				g.Go(func() error { return checkDatabase(ctx, e.cfg, n) })
			}
		}
	}
	g.Go(func() error { return database.ViewCheck{Plan: e.cfg.Plan, Admin: e.admin, Log: e.cfg.Log}.Await(ctx) })
	return g.Wait()
}

func checkDatabase(ctx context.Context, cfg *Config, n *graph.Node) error {
	logged := false
	for {
		bounded, cancel := context.WithTimeout(ctx, databaseCheckTimeout)
		err := n.Database.Check(bounded)
		cancel()
		var permanent *flow.PermanentError
		switch {
		case err == nil:
			return nil
		case errors.As(err, &permanent):
			return fmt.Errorf("startup check of a database sink failed: the database of %s cannot store the stream's records: %w", n.Name, err)
		case ctx.Err() != nil:
			return ctx.Err()
		case !logged:
			logged = true
			cfg.Log.Warn("waiting for a sink database to become available before starting; Weir retries every second; "+
				"if this lasts, check the database and the sink's connection settings", "into", n.Name, "error", err)
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return err
		}
	}
}

// newDatabases creates the manager of database sinks. It returns nil if the topology has none.
func (e *Engine) newDatabases() *database.Manager {
	if !e.cfg.Plan.HasDatabases() {
		return nil
	}
	k := database.New(database.Config{
		Plan: e.cfg.Plan, Catalog: e.catalog, Admin: e.admin, Ends: e.ends(), Options: e.clientOptions(), Fetch: e.databaseFetchBytes(),
		Log: e.cfg.Log, Metrics: e.metrics, LogIDs: e.layout.LogIDs, MostWaiting: e.cfg.Replaced.MaxSinkLag,
		QueueBytes: e.databaseQueueBytes(), CommitBytes: e.databaseCommitBytes(), History: e.layout.History, Outline: e.layout.Outline,
	})
	e.databases.Store(k)
	return k
}

// databaseFetchBytes returns the fetch size for one changelog partition of a database sink. Together, these fetches use
// an eighth of the fetch buffer budget if this instance runs every task.
func (e *Engine) databaseFetchBytes() int32 {
	logs := int64(0)
	for i, s := range e.cfg.Plan.Subs {
		logs += int64(e.layout.Tasks[i]) * int64(len(s.Databases))
	}
	return int32(min(int64(e.cfg.FetchMaxBytes), max(e.memory.buffers/8/logs, minFetchBytes)))
}

// databaseQueueBytes returns the memory for the decoded records that wait for one database sink.
func (e *Engine) databaseQueueBytes() int64 {
	const minQueueBytes = 4 << 20
	sinks := 0
	for _, s := range e.cfg.Plan.Subs {
		sinks += len(s.Databases)
	}
	return max(e.memory.buffers/4/int64(sinks), minQueueBytes)
}

// databaseCommitBytes returns the memory for the largest commit that a sink writes in one database transaction. Writing it takes about
// four times as much. Only the rare large commit needs that, so it is not set aside: the caches shrink meanwhile.
func (e *Engine) databaseCommitBytes() int64 {
	const maxCommitBytes = 64 << 20 // the write must not time out
	return min(e.memory.buffers/2, maxCommitBytes)
}

// minFetchBytes is the smallest fetch size that justifies a round trip.
const minFetchBytes = 64 << 10

// closeDatabases gives the database sinks a short time to write the last committed rows, then closes them. It returns
// err, the error that stopped the workers, or a database failure if the workers stopped cleanly.
func (e *Engine) closeDatabases(err error) error {
	k := e.databases.Load()
	if k == nil {
		return err
	}
	if !isCrash(err) {
		ctx, cancel := context.WithTimeout(context.Background(), databaseDrainTimeout)
		defer cancel()
		if err := k.Finish(ctx); err != nil {
			e.cfg.Log.Warn("a sink database did not catch up before shutdown; the remaining committed rows will be written at "+
				"the next start", "waited", databaseDrainTimeout)
		}
	}
	k.Close()
	if k.Err() != nil && (err == nil || errors.Is(err, errRunComplete) || errors.Is(err, context.Canceled)) {
		return k.Err()
	}
	return err
}

// drainDatabases waits until the databases have the rows of a bounded run's finished tasks. It returns errRunComplete
// or a database failure. It returns nil if the run was stopped or its tasks changed meanwhile.
func (e *Engine) drainDatabases(ctx context.Context, tasks int) error {
	k := e.databases.Load()
	if k == nil {
		return errRunComplete
	}
	if k.Drain(ctx, tasks) != nil {
		return k.Err()
	}
	if mine, done := e.workers.progress(); !done || mine != tasks {
		return nil
	}
	return errRunComplete
}
