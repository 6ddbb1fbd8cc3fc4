package backfill

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// A position says how far the application has come.
type position struct {
	at      time.Time
	offsets map[client.TopicPartition]checkpoint.Offset // of the new release's inputs, as far as the application has committed any
	ends    map[client.TopicPartition]int64             // of the side run's sources
	written map[client.TopicPartition]int64             // the high watermarks of its merged sources, which were listed before ends
}

// readPosition reads the position of an application that may be running. Its tasks commit independently, so the order matters:
// downstream first. Every record that a task had received is then derived from offsets and changelog records within the position.
func (r *Run) readPosition(ctx context.Context) (*position, error) {
	pos := &position{at: time.Now(), offsets: map[client.TopicPartition]checkpoint.Offset{}}
	whole, byRank := r.topics.Plan, map[int][]string{}
	for _, sub := range whole.Subs {
		for _, n := range sub.Sources {
			if n.Kind == graph.Source && !n.ServesEdits() || n.Twin != nil && r.selection.Existing[n.Twin.ID] {
				byRank[whole.WatermarkRank(n)] = append(byRank[whole.WatermarkRank(n)], whole.TopicOf(n))
			}
		}
	}
	for _, rank := range slices.Backward(slices.Sorted(maps.Keys(byRank))) {
		if err := r.readOffsets(ctx, byRank[rank], pos); err != nil {
			return nil, fmt.Errorf("cannot read the committed offsets of consumer group %s: %w", whole.App, err)
		}
	}
	maps.DeleteFunc(pos.offsets, func(p client.TopicPartition, _ checkpoint.Offset) bool { return r.hasObsoleteOffsets(p.Topic) })
	var err error
	if pos.written, err = r.listOffsets(ctx, topicio.HighWatermark, func(n *graph.Node) bool { return r.merged[n] }); err != nil {
		return nil, err
	}
	// The markers of a commit may reach a changelog after its offsets have become stable, so its limit is the high watermark.
	ends, err := r.listOffsets(ctx, topicio.HighWatermark, func(n *graph.Node) bool { return r.isCopy(n) })
	if err == nil {
		pos.ends, err = r.listOffsets(ctx, topicio.LastStable, func(n *graph.Node) bool { return n.Kind == graph.Source && !r.isCopy(n) })
	}
	if err != nil {
		return nil, err
	}
	maps.Copy(pos.ends, ends)
	return pos, nil
}

// hasObsoleteOffsets reports whether the deployed release does not read a source, and all that it feeds is filled. It then counts as a
// new input: the offsets of an earlier release may have expired, and would hide the later rows of a table from lookups.
func (r *Run) hasObsoleteOffsets(topic string) bool {
	s := r.selection
	return !r.comparison.Next.Knows(topic) && slices.ContainsFunc(s.Nodes(s.Runs), func(n *graph.Node) bool {
		return n.Kind == graph.Source && n.Topic == topic && len(s.Unfilled(n)) == 0
	})
}

func (r *Run) isCopy(source *graph.Node) bool { return r.slice.Slice.Tables[source.ID] != nil }

// readOffsets keeps each offset once it is stable and asks again only for the others, because in a busy group some offset is always part
// of an open transaction.
func (r *Run) readOffsets(ctx context.Context, names []string, into *position) error {
	k, pending := r.topics, map[client.TopicPartition]bool{}
	for _, topic := range names {
		t, err := k.Catalog.Topic(topic)
		if err != nil {
			return err
		}
		for p := range t.Partitions {
			pending[client.Partition(topic, p)] = true
		}
	}
	commits := &client.SharedCommits{Client: k.Client, Catalog: k.Catalog, Group: k.Plan.App, Log: r.job.Log}
	return r.retry(ctx, func() error {
		var mu sync.Mutex
		var g errgroup.Group
		for _, p := range slices.Collect(maps.Keys(pending)) {
			g.Go(func() error { // concurrent calls share a request
				got, err := commits.Stable(ctx, p)
				if errors.Is(err, kerr.GroupIDNotFound) {
					return nil
				} else if err != nil {
					return err
				}
				mu.Lock()
				defer mu.Unlock()
				delete(pending, p)
				if got[0].Offset >= 0 {
					into.offsets[p] = got[0]
				}
				return nil
			})
		}
		return g.Wait()
	})
}

// listOffsets lists an offset of each partition of the selected inputs of the side run.
func (r *Run) listOffsets(
	ctx context.Context, which topicio.Offset, selected func(*graph.Node) bool,
) (map[client.TopicPartition]int64, error) {
	var names []string
	for _, in := range r.pacer.inputs {
		if in.Partition == 0 && selected(in.node) {
			names = append(names, in.Topic)
		}
	}
	all := map[client.TopicPartition]int64{}
	return all, r.retry(ctx, func() error {
		listed, err := topicio.List(ctx, r.topics.Client, which, names...)
		maps.Copy(all, listed)
		return err
	})
}

// repartitionEnds lists the high watermarks of the side run's repartition topics.
func (r *Run) repartitionEnds(ctx context.Context) (map[client.TopicPartition]int64, error) {
	return r.listOffsets(ctx, topicio.HighWatermark, func(n *graph.Node) bool { return n.Kind == graph.RepartitionSource })
}

// limitOf returns the offset up to which the side run may read a source. That is the end of a topic that the application does not read.
func (pos *position) limitOf(p client.TopicPartition) int64 {
	if pos.isRead(p.Topic) {
		return pos.offsets[p].Offset // 0 for a partition that was added since
	}
	return pos.ends[p]
}

// isRead reports whether the application reads a source.
func (pos *position) isRead(topic string) bool {
	_, ok := pos.offsets[client.Partition(topic, 0)]
	return ok
}

// promiseOf returns the lowest order time of a record beyond the end of a merged source. An open transaction may hide earlier ones.
func (pos *position) promiseOf(p client.TopicPartition, wait time.Duration) int64 {
	if pos.written[p] > pos.ends[p] {
		return eventtime.None
	}
	return pos.at.Add(-wait).UnixMilli()
}

// ceilingOf returns how far the application has fired in the task and stage of an input, or math.MaxInt64 if the task is new. If the new
// release combines tasks, that is the least of theirs.
func (r *Run) ceilingOf(pos *position, in input) int64 {
	whole, sub := r.topics.Plan, r.slice.Slice.WholeSub(in.node)
	stage, ceiling := r.slice.SubOf(in.node).Stages[in.node.ID], int64(math.MaxInt64)
	for _, n := range sub.Sources {
		if o, ok := pos.offsets[client.Partition(whole.TopicOf(n), in.Partition)]; ok && !n.LookupOnly && sub.Stages[n.ID] == stage {
			ceiling = min(ceiling, o.Meta.Fired)
		}
	}
	return ceiling
}

// mayRaise reports whether the application's watermark applies to an input.
func (r *Run) mayRaise(pos *position, in input) bool {
	if in.node.Kind == graph.RepartitionSource {
		return !r.selection.Retimed[in.node.Twin.ID]
	}
	_, isRead := pos.offsets[in.TopicPartition]
	return isRead && !r.selection.Retimed[in.node.ID] || r.isCopy(in.node)
}
