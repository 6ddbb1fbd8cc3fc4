package backfill

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/savepoint/take"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// ErrMismatch reports that the side run is not where the application has stopped. Another cut may succeed.
var ErrMismatch = errors.New("the results of the backfill cannot be applied, because it has not stopped at the same point in its " +
	"input as the deployed release")

// A merger adds the results of a side run to the handover of the application.
type merger struct {
	*Run
	whole         *graph.Plan
	side, out     *savepoint.Savepoint
	manifest      *savepoint.Manifest                        // of out
	live, reached map[client.TopicPartition]savepoint.Offset // the offsets of the application, and of the side run
}

// Merge brings the side run to the stopped application, and adds what it has filled to a handover that is being written. m is the
// manifest of the application's drained cut, without the topics that the backfill replaces. untilMs is the order time at which the
// drain has stopped the sources, or 0.
func (r *Run) Merge(ctx context.Context, out *savepoint.Savepoint, m *savepoint.Manifest, untilMs int64) error {
	if err := r.lastRound(ctx, untilMs); err != nil {
		return err
	}
	side, err := r.save(ctx)
	if err != nil {
		return fmt.Errorf("cannot save the side run %s: %w", r.slice.App, err)
	}
	defer func() { _ = side.Delete(ctx) }() // its directory is removed in the end
	g := &merger{Run: r, whole: r.topics.Plan, side: side, out: out, manifest: m}
	g.live, g.reached = offsetsByPartition(m.Handover.Committed), offsetsByPartition(side.Manifest.Offsets)
	maps.DeleteFunc(g.live, func(p client.TopicPartition, _ savepoint.Offset) bool { return r.hasObsoleteOffsets(p.Topic) })
	if err := errors.Join(g.checkSources(), g.checkFrontiers()); err != nil {
		return err
	}
	if err := g.checkFailures(ctx); err != nil {
		return err
	}
	if err := g.addTopics(ctx); err != nil {
		return err
	}
	if err := g.mergeOffsets(); err != nil {
		return err
	}
	g.mergeOutline()
	if err := g.mergeHistory(ctx); err != nil {
		return err
	}
	if err := g.addCorrections(ctx); err != nil {
		return err
	}
	if err := g.addReplacements(ctx); err != nil {
		return err
	}
	return r.warnOfFailures(ctx)
}

// save takes a savepoint of the filled stores. The side run has settled, and keeps running in case that the attempt must be repeated.
func (r *Run) save(ctx context.Context) (*savepoint.Savepoint, error) {
	job, discarded := *r.job, &savepoint.Handover{}
	job.Plan, job.ExactlyOnce, job.Progress = r.slice, true, io.Discard
	for _, n := range r.slice.Nodes {
		if n.Kind == graph.Stateful && !r.selection.Filled[n.ID] {
			discarded.InPlace = append(discarded.InPlace, r.slice.ChangelogTopic(n))
		}
	}
	side, err := take.Take(ctx, &job, take.Options{Dest: r.dir, Dir: r.dir, Handover: discarded, Lease: take.DefaultDrainLease})
	if err == nil && !side.Manifest.Drained {
		err = fmt.Errorf("%w: records are in flight", ErrMismatch)
	}
	return side, err
}

func offsetsByPartition(list []savepoint.Offset) map[client.TopicPartition]savepoint.Offset {
	all := map[client.TopicPartition]savepoint.Offset{}
	for _, o := range list {
		if o.Offset >= 0 {
			all[client.Partition(o.Topic, o.Partition)] = o
		}
	}
	return all
}

// checkSources verifies that the side run has read exactly what the application has read and written.
func (g *merger) checkSources() error {
	for _, in := range g.pacer.inputs {
		want, isRead := g.live[in.TopicPartition]
		t, _ := g.manifest.Topic(in.Topic)
		if in.Partition == 0 && t.Source && t.Partitions() != g.layout.Partitions(in.Topic) {
			return ErrOutgrown
		}
		if g.isCopy(in.node) {
			want.Offset, isRead = t.Ends[in.Partition], true
		}
		if got := g.reached[in.TopicPartition].Offset; isRead && got != want.Offset {
			return fmt.Errorf("%w: the backfill is at offset %d of %v, instead of %d; deploy again, but if offsets were reset, "+
				"first raise the revision of %s",
				ErrMismatch, got, in.TopicPartition, want.Offset, remedy.BackfillName.In(g.topics.Plan.Language()))
		}
	}
	return nil
}

// checkFrontiers verifies that a store which both applications have has closed the same windows in both. Each of its sinks is written
// by only one of them, and would otherwise lose or repeat the results in between.
func (g *merger) checkFrontiers() error {
	s := g.selection
	for _, n := range s.Nodes(s.Runs) {
		if !sharesFrontier(s, n) {
			continue
		}
		t, _ := g.side.Manifest.Topic(g.slice.ChangelogTopic(n))
		initial := initialFrontier(s, n)
		for p := range t.Partitions() {
			want, isTracked := frontierOf(g.whole, g.live, n, p)
			got, ok := frontierOf(g.slice, g.reached, n, p)
			want.Closed, got.Closed = max(want.Closed, initial), max(got.Closed, initial)
			if isTracked && got.Closed != want.Closed && (ok || want.Closed > eventtime.None) {
				return fmt.Errorf("%w: partition %d of store %s has closed its windows up to event time %d ms in the backfill, but up to "+
					"%d ms in the deployed release; deploy again",
					ErrMismatch, p, n.Declared(), got.Closed, want.Closed)
			}
		}
	}
	return nil
}

// sharesFrontier reports whether a node of the side run is a store that closes windows or fires timers in the application too.
func sharesFrontier(s *graph.Selection, n *graph.Node) bool {
	return s.Existing[n.ID] && n.FiresResults()
}

// initialFrontier returns how far a store has skipped partial windows, in the side run or in the application. At most one of the two has
// emitted any result before that, so their frontiers may differ below it.
func initialFrontier(s *graph.Selection, store *graph.Node) int64 {
	frontier, ok := s.Skipped[store.ID]
	if !ok {
		frontier = eventtime.None
	}
	if start := s.InputStart(store); start != eventtime.None {
		if partial, ok := store.LastPartialClose(start); ok {
			frontier = max(frontier, partial-store.Grace)
		}
	}
	return frontier
}

// frontierOf returns the latest frontier of a store that the inputs of its task have.
func frontierOf(
	p *graph.Plan, offsets map[client.TopicPartition]savepoint.Offset, store *graph.Node, partition int32,
) (latest checkpoint.Frontier, found bool) {
	var topics []string
	for _, in := range p.SubOf(store).Sources {
		topics = append(topics, p.TopicOf(in))
	}
	return latestFrontier(topics, offsets, store, partition)
}

func latestFrontier(
	topics []string, offsets map[client.TopicPartition]savepoint.Offset, store *graph.Node, partition int32,
) (latest checkpoint.Frontier, found bool) {
	for _, topic := range topics {
		meta, _ := offsets[client.Partition(topic, partition)].Meta()
		for _, f := range meta.Frontiers {
			if f.Store == flow.StoreHash(store.Name) && (!found || f.Closed > latest.Closed) {
				latest, found = f, true
			}
		}
	}
	return latest, found
}

// addTopics adds the filled stores, and the repartition topics and sources that only the side run has.
func (g *merger) addTopics(ctx context.Context) error {
	for _, n := range g.selection.Nodes(g.selection.Runs) {
		from, to := g.slice.TopicOf(n), g.whole.TopicOf(n)
		if n.Kind == graph.Stateful && g.selection.Filled[n.ID] {
			from, to = g.slice.ChangelogTopic(n), g.whole.ChangelogTopic(n)
		} else if n.Kind != graph.RepartitionSource && n.Kind != graph.Source {
			continue
		}
		t, _ := g.side.Manifest.Topic(from)
		g.manifest.Remove(to)
		if t.Name = to; n.Kind != graph.Source {
			entry := g.comparison.Next.Topics[to]
			entry.ID, entry.Unused = t.ID, nil
			g.manifest.Inventory.Topics[to] = entry
		}
		g.manifest.Topics = append(g.manifest.Topics, t)
		saved := g.side.Manifest.FilesOf(from)
		files, err := savepoint.WriteEach(ctx, saved, func(ctx context.Context, f savepoint.File) (savepoint.File, error) {
			return g.addFile(ctx, n, f, to)
		})
		if err != nil {
			return err
		}
		g.manifest.Files = append(g.manifest.Files, files...)
	}
	return nil
}

// addFile leaves out the unread watermark records of a repartition topic. They may claim more than its writers resume at.
func (g *merger) addFile(ctx context.Context, n *graph.Node, f savepoint.File, topic string) (savepoint.File, error) {
	if n.Kind == graph.Stateful {
		return g.out.CopyFile(ctx, g.side, f, topic)
	}
	return g.out.WriteFile(ctx, topic, f.Partition, func(func(savepoint.Record) error) error { return nil })
}

// mergeOffsets sets the offsets of every task that has a part in the side run.
func (g *merger) mergeOffsets() error {
	if g.selection.OnlyCorrects() {
		return nil
	}
	merged := offsetsByPartition(g.manifest.Offsets)
	for id, inputs := range g.pacer.byTask {
		sub := g.slice.Slice.WholeSub(inputs[0].node)
		for _, n := range sub.Sources {
			p := client.Partition(g.whole.TopicOf(n), id.Partition)
			o, ok := g.live[p]
			if !ok || n.Twin != nil && !g.selection.Existing[n.Twin.ID] {
				o, ok = g.reached[client.Partition(g.slice.TopicOf(n), id.Partition)]
			}
			if !ok {
				continue
			}
			meta, _ := o.Meta()
			g.mergeEventTime(&meta, n, inputs)
			text, err := meta.Encode()
			if err != nil {
				return fmt.Errorf("%v: %w", p, err)
			}
			o.Topic, o.Metadata, o.Watermarks = p.Topic, text, nil
			merged[p] = o
		}
	}
	g.manifest.Offsets = slices.Collect(maps.Values(merged))
	return nil
}

// mergeEventTime gives the metadata of the input n the frontiers of the filled stores. inputs are those of its task in the side run.
//
// If that task is behind, the new release resumes at its watermark, or records that it has yet to read would be late. The frontiers of
// the kept stores keep their windows closed, as after a grace period was extended.
func (g *merger) mergeEventTime(meta *checkpoint.Meta, n *graph.Node, inputs []input) {
	sub := g.whole.SubOf(n)
	for _, store := range sub.Stores {
		if !g.selection.Filled[store.ID] {
			g.carryFrontier(meta, n, store, inputs[0].Partition)
			continue
		}
		meta.Frontiers = slices.DeleteFunc(meta.Frontiers, func(f checkpoint.Frontier) bool { return f.Store == flow.StoreHash(store.Name) })
		if f, ok := frontierOf(g.slice, g.reached, store, inputs[0].Partition); ok {
			meta.Frontiers = append(meta.Frontiers, f)
		}
	}
	for _, in := range inputs {
		side, _ := g.reached[in.TopicPartition].Meta()
		if in.node.ID == n.ID && g.selection.Retimed[n.ID] {
			meta.Partition = side.Partition
		}
		if !in.node.LookupOnly && g.slice.SubOf(in.node).Stages[in.node.ID] == sub.Stages[n.ID] && side.Fired < meta.Fired {
			meta.Task, meta.Fired = side.Fired, side.Fired
		}
	}
}

// carryFrontier gives the input n the frontier of a kept store whose task has read other topics, as when a Repartition is replaced.
func (g *merger) carryFrontier(meta *checkpoint.Meta, n, store *graph.Node, partition int32) {
	former := g.manifest.Inventory.Outline.InputsOf(g.whole.ChangelogTopic(store))
	if slices.Contains(former, g.whole.TopicOf(n)) {
		return
	}
	if f, ok := latestFrontier(former, g.live, store, partition); ok {
		meta.Frontiers = append(slices.DeleteFunc(meta.Frontiers, func(old checkpoint.Frontier) bool { return old.Store == f.Store }), f)
	}
}

// mergeOutline tells the restore that the sinks and views have been filled, and that the filled stores have read the release's inputs.
func (g *merger) mergeOutline() {
	outline := &inventory.Outline{Sinks: g.comparison.Next.Outline.Sinks, Bounds: g.manifest.Inventory.Outline.Bounds}
	for _, sub := range g.whole.Subs {
		var filled inventory.SubOutline
		for _, n := range sub.Stores {
			if g.selection.Filled[n.ID] {
				filled.Changelogs = append(filled.Changelogs, g.whole.ChangelogTopic(n))
			}
		}
		for _, n := range sub.Sources {
			if t, ok := g.manifest.Topic(g.whole.TopicOf(n)); ok {
				filled.Inputs = append(filled.Inputs, t.Name)
			}
		}
		outline.Subs = append(outline.Subs, filled)
	}
	outline.Subs = append(outline.Subs, g.manifest.Inventory.Outline.Subs...) // the first entry of a changelog counts
	inv := g.manifest.Inventory
	inv.Outline, inv.StaleSinks, inv.Statements = outline, nil, g.comparison.Next.Statements
}
