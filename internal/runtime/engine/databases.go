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

// databasesPatience bounds what a stop waits for databases to hold what was just committed: the next start brings them the rest.
const databasesPatience = 5 * time.Second

// checkPatience is for how long a database may take to say what it lacks. One that a proxy stands for may never answer.
const checkPatience = 30 * time.Second

// checkDatabases finds out what databases lack before anything is done. One that is away is waited for.
func (e *Engine) checkDatabases(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, s := range e.cfg.Plan.Subs {
		for _, n := range s.Databases {
			e.phase.Store("for the database of " + n.Name)
			g.Go(func() error { return e.checkDatabase(ctx, n) })
		}
	}
	return g.Wait()
}

func (e *Engine) checkDatabase(ctx context.Context, n *graph.Node) error {
	said := false
	for {
		bounded, cancel := context.WithTimeout(ctx, checkPatience)
		err := n.Database.Check(bounded)
		cancel()
		var permanent *flow.PermanentError
		switch {
		case err == nil:
			return nil
		case errors.As(err, &permanent):
			return fmt.Errorf("the database of %s cannot hold it: %w", n.Name, err)
		case ctx.Err() != nil:
			return ctx.Err()
		case !said:
			said = true
			e.cfg.Log.Warn("the app waits for a database before it starts", "into", n.Name, "error", err)
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return err
		}
	}
}

// newDatabases returns what keeps databases up to date; nil if there are none.
func (e *Engine) newDatabases() *database.Keeper {
	if !e.cfg.Plan.HasDatabases() {
		return nil
	}
	k := database.New(database.Config{
		Plan: e.cfg.Plan, Catalog: e.catalog(), Admin: e.admin, Options: e.common(), Fetch: e.fetchedByLog(),
		Log: e.cfg.Log, Metrics: e.metrics, MostWaiting: e.cfg.Replaced.MostWaiting,
	})
	e.databases.Store(k)
	return k
}

// fetchedByLog is how much is fetched of a log at a time: an eighth of what all fetches may take is for databases, even if the
// instance has all tasks.
func (e *Engine) fetchedByLog() int32 {
	logs := int64(0)
	for i, s := range e.cfg.Plan.Subs {
		logs += int64(e.layout.Tasks[i]) * int64(len(s.Databases))
	}
	return int32(min(int64(e.cfg.FetchMaxBytes), max(e.memory.buffers/8/logs, leastFetch)))
}

// leastFetch is as little as is worth a fetch.
const leastFetch = 64 << 10

// closeDatabases lets databases have what the workers have committed in the end, for a while. err is what has ended those.
// It returns err, or the failure of a database if the workers stopped without one of their own.
func (e *Engine) closeDatabases(err error) error {
	k := e.databases.Load()
	if k == nil {
		return err
	}
	if !isCrash(err) {
		ctx, cancel := context.WithTimeout(context.Background(), databasesPatience)
		defer cancel()
		if err := k.Finish(ctx); err != nil {
			e.cfg.Log.Warn("a database does not hold all that is committed yet: the next start brings it the rest", "waited", databasesPatience)
		}
	}
	k.Close()
	if k.Err() != nil && (err == nil || errors.Is(err, errEnded) || errors.Is(err, context.Canceled)) {
		return k.Err()
	}
	return err
}

// ended waits until the databases have the rows of a bounded run's finished tasks. It returns errEnded or the failure of a
// database. It returns nil if the run was stopped or its tasks changed meanwhile.
func (e *Engine) ended(ctx context.Context, tasks int) error {
	k := e.databases.Load()
	if k == nil {
		return errEnded
	}
	if k.Drain(ctx, tasks) != nil {
		return k.Err()
	}
	if mine, done := e.progress(); !done || mine != tasks {
		return nil
	}
	return errEnded
}
