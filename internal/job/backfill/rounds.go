package backfill

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sink/database"
	"github.com/weirstream/weir/internal/sys/sleep"
)

const (
	pollInterval = 20 * time.Millisecond
	closeRound   = time.Second
	slowReading  = 5 * time.Second
)

// ErrOutgrown reports that the side run must be planned again.
var ErrOutgrown = errors.New("a source of the backfill has gained partitions")

// Follow returns once the side run is close behind the application: after a round of closeRound, or when rounds no longer get shorter.
// In the second case the application may be the faster one, so reading must also take less than slowReading. The rest of a round does not
// count for that, because it takes a few commits for each rank of inputs however small the backlog is.
func (r *Run) Follow(ctx context.Context) error {
	for previous := time.Duration(math.MaxInt64); ; {
		began := time.Now()
		reading, err := r.round(ctx)
		took := time.Since(began)
		if err != nil || took < closeRound || took >= previous && reading < slowReading {
			return err
		}
		previous = took
	}
}

// round brings the side run to the present position of the application, as far as the order of the records allows; see the package comment.
// It returns the time of step 2.
func (r *Run) round(ctx context.Context) (reading time.Duration, err error) {
	pos, reading, err := r.advance(ctx, false)
	if err != nil {
		return 0, err
	}
	// Passing the position takes several more advances. That pays only if much has been read, whose windows would otherwise close in the stop.
	patience := time.Duration(0)
	if !r.hasRead || reading >= slowReading {
		patience = r.job.OrderWait + passMargin
	}
	r.hasRead = true
	return reading, r.completeRound(ctx, pos, patience)
}

// advance performs steps 1 and 2, and returns the time of step 2. If holdsNew is set, the merged sources that are new stay where they are.
func (r *Run) advance(ctx context.Context, holdsNew bool) (pos *position, reading time.Duration, err error) {
	if err := r.announceRound(ctx); err != nil {
		return nil, 0, err
	}
	if pos, err = r.readPosition(ctx); err != nil {
		return nil, 0, err
	}
	if err := r.loadCurrentRows(ctx, pos); err != nil {
		return nil, 0, err
	}
	r.pacer.move(func(in input, l *task.Limit) {
		l.Ceiling, l.Continues, l.IsProvisional = r.ceilingOf(pos, in), false, len(r.merged) > 0
		if in.node.Kind == graph.Source {
			l.Offset = pos.limitOf(in.TopicPartition)
		}
		if r.merged[in.node] {
			l.End, l.Promise = pos.ends[in.TopicPartition], pos.promiseOf(in.TopicPartition, r.job.OrderWait)
		}
		if holdsNew && r.isNew(pos, in) {
			l.OrderTime = 1 // 0 would be no limit
		}
	})
	began := time.Now()
	if err := r.settle(ctx); err != nil {
		return nil, 0, err
	}
	err = r.awaitDatabases(ctx)
	return pos, time.Since(began), err
}

// completeRound performs step 3 as far as it can. patience is as for pass.
func (r *Run) completeRound(ctx context.Context, pos *position, patience time.Duration) error {
	isRaised, err := r.raiseWatermarks(ctx, pos, patience)
	if err != nil {
		return err
	}
	if err := errors.Join(r.awaitDatabases(ctx), r.checkCompactedPasts(ctx, pos), r.followSinks(ctx), r.checkTombstones()); err != nil {
		return err
	}
	if isRaised {
		r.record.Read = pos.at.UTC()
	}
	return nil
}

// announceRound makes the readers of ordered topics wait for all their writers, which reported at the end of the last round that they had
// caught up. Otherwise the writer that commits first in this round would overtake the others.
func (r *Run) announceRound(ctx context.Context) error {
	if !r.isOrdered() {
		return nil
	}
	r.pacer.move(func(in input, l *task.Limit) {
		if l.Continues = true; r.merged[in.node] {
			l.Promise = eventtime.None
		}
	})
	return r.settle(ctx)
}

// loadCurrentRows brings the tables of CurrentRows to a position ahead of the streams. In event-time order, a record would miss a row
// whose only remaining version is later.
func (r *Run) loadCurrentRows(ctx context.Context, pos *position) error {
	first := r.currentRowSources()
	if len(first) == 0 {
		return nil
	}
	r.pacer.move(func(in input, l *task.Limit) {
		if l.Continues = false; first[in.node] {
			l.Offset = pos.limitOf(in.TopicPartition)
		}
	})
	if err := r.settle(ctx); err != nil {
		return err
	}
	return r.announceRound(ctx)
}

// raiseWatermarks reports whether it has raised those of all ranks. It stops where a record that waits for its turn would become late.
func (r *Run) raiseWatermarks(ctx context.Context, pos *position, patience time.Duration) (bool, error) {
	for _, depth := range r.pacer.distinct(func(in input) int { return in.depth }) {
		if hasPassed, err := r.pass(ctx, pos, patience, func(in input) bool { return in.depth == depth }); !hasPassed {
			return false, err
		}
	}
	for _, rank := range r.pacer.distinct(func(in input) int { return in.rank }) {
		// The lower ranks have emitted results meanwhile.
		if hasPassed, err := r.pass(ctx, pos, patience, func(in input) bool { return in.rank == rank }); !hasPassed {
			return false, err
		}
		r.pacer.move(func(in input, l *task.Limit) {
			if ceiling := r.ceilingOf(pos, in); in.rank == rank && ceiling != math.MaxInt64 && r.mayRaise(pos, in) {
				l.Floor = ceiling
			}
		})
		if err := r.settle(ctx); err != nil {
			return false, err
		}
	}
	return true, nil
}

// awaitDatabases outlasts a rebalance among the workers of the instance, which a short round can coincide with.
func (r *Run) awaitDatabases(ctx context.Context) error {
	err := r.instance.AwaitDatabases(ctx)
	for errors.Is(err, database.ErrReassigned) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-r.ended:
			return errors.Join(err, r.failure)
		case <-time.After(pollInterval):
			err = r.instance.AwaitDatabases(ctx)
		}
	}
	if err != nil {
		return fmt.Errorf("a database sink of the backfill has failed: %w", err)
	}
	return nil
}

// settle waits until the side run can do nothing more. Each task has committed everything up to its reported positions, and writes only
// in response to input. So if no repartition topic ends beyond those positions afterwards, none ever will, except for watermark records
// that repeat earlier ones.
func (r *Run) settle(ctx context.Context) error {
	for {
		if r.pacer.outgrown.Load() {
			return ErrOutgrown
		}
		now := r.pacer.read()
		if r.progress.observe(now); now.settled {
			ends, err := r.repartitionEnds(ctx)
			isBehind := func(in input) bool { return now.positions[in].Seen < ends[in.TopicPartition] }
			if err != nil || !slices.ContainsFunc(r.pacer.inputs, isBehind) {
				return err
			}
		}
		if err := sleep.For(ctx, pollInterval); err != nil {
			return err
		}
		select {
		case <-r.ended:
			return fmt.Errorf("the side run %s has stopped: %w", r.slice.App, r.failure)
		default:
		}
	}
}

// checkTombstones fails if compaction may have removed a tombstone since the side run read its row.
func (r *Run) checkTombstones() error {
	for topic := range r.slice.Slice.Compacted {
		if retention := r.topics.Catalog.DeleteRetention(topic); time.Since(r.record.Read) > retention {
			return fmt.Errorf("the backfill has been behind topic %s since %s, longer than its delete.retention.ms of %d, so it may have "+
				"missed deletions; raise that setting, and then raise the revision of %s to start the backfill again",
				topic, r.record.Read.Format(time.RFC3339), retention.Milliseconds(), remedy.BackfillName.In(r.topics.Plan.Language()))
		}
	}
	return nil
}

func (r *Run) retry(ctx context.Context, request func() error) error {
	return client.Retry(ctx, r.job.Log, request)
}
