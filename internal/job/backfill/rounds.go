package backfill

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/dataflow/task"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/sys/sleep"
)

const (
	pollInterval = 20 * time.Millisecond
	// The side run is close behind after a round of closeRound, or after one of slowRound that was no shorter than the one before.
	closeRound = time.Second
	slowRound  = 5 * time.Second
)

// ErrOutgrown reports that the side run must be planned again.
var ErrOutgrown = errors.New("a source of the backfill has gained partitions")

// Follow returns once the side run is close behind the application. It does not return while the application is faster.
func (r *Run) Follow(ctx context.Context) error {
	for previous := time.Duration(math.MaxInt64); ; {
		began := time.Now()
		if err := r.round(ctx); err != nil {
			return err
		}
		took := time.Since(began)
		if took < closeRound || took < slowRound && took >= previous {
			return nil
		}
		previous = took
	}
}

// round brings the side run to the present position of the application; see the package comment.
func (r *Run) round(ctx context.Context) error {
	pos, err := r.readPosition(ctx)
	if err != nil {
		return err
	}
	var ranks []int
	r.pacer.move(func(in input, l *task.Limit) {
		if l.Ceiling = r.ceilingOf(pos, in); in.node.Kind == graph.Source {
			l.Offset = pos.limitOf(in.TopicPartition)
		}
		ranks = append(ranks, r.slice.WatermarkRank(in.node))
	})
	if err := r.settle(ctx); err != nil {
		return err
	}
	slices.Sort(ranks)
	for _, rank := range slices.Compact(ranks) {
		r.pacer.move(func(in input, l *task.Limit) {
			if r.slice.WatermarkRank(in.node) == rank && l.Ceiling != math.MaxInt64 && r.mayRaise(pos, in) {
				l.Floor = l.Ceiling
			}
		})
		if err := r.settle(ctx); err != nil {
			return err
		}
	}
	if err := r.instance.AwaitDatabases(ctx); err != nil {
		return fmt.Errorf("a database sink of the backfill has failed: %w", err)
	}
	if err := r.checkTombstones(); err != nil {
		return err
	}
	r.record.Read = pos.at.UTC()
	return nil
}

// settle waits until the side run can do nothing more. Each task has committed everything up to its reported positions, and writes only
// in response to input. So if no repartition topic ends beyond those positions afterwards, none ever will, except for watermark records
// that repeat earlier ones.
func (r *Run) settle(ctx context.Context) error {
	isInternal := func(n *graph.Node) bool { return n.Kind == graph.RepartitionSource }
	for {
		if r.pacer.outgrown.Load() {
			return ErrOutgrown
		}
		now := r.pacer.read()
		if r.progress.observe(now); now.settled {
			ends, err := r.listOffsets(ctx, topicio.HighWatermark, isInternal)
			if err != nil || !slices.ContainsFunc(r.pacer.inputs, func(in input) bool { return now.positions[in] < ends[in.TopicPartition] }) {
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
				"missed deletions; raise that setting, and the revision of Backfill to start again",
				topic, r.record.Read.Format(time.RFC3339), retention.Milliseconds())
		}
	}
	return nil
}

func (r *Run) retry(ctx context.Context, request func() error) error {
	return client.Retry(ctx, r.job.Log, request)
}
