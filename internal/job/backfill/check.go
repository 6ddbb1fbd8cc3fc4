package backfill

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/topics"
)

// checker finds the obstacles to a backfill that only the brokers know of.
type checker struct {
	*topics.Manager
	comparison *releasecheck.Comparison
	selection  *graph.Selection
	committed  kadm.OffsetResponses
	expired    []expiredSource

	steps      []remedy.Remedy // remedies that keep the backfill
	impossible bool            // a source has lost records that no option can do without
}

// Check refuses the backfill of a comparison, if it has one, unless its input is complete and its sinks are empty. Once the side run has
// begun, those do not matter: it has written to the sinks, and stops by itself if records are deleted before it has read them.
func Check(ctx context.Context, k *topics.Manager, c *releasecheck.Comparison) error {
	if c.Backfill == nil {
		return nil
	}
	return newChecker(k, c).run(ctx)
}

// CompleteRefusal adds to a refused comparison what the next attempt would be refused for: the obstacles to its backfill, and to those
// that it proposes. A failed request only leaves the refusal less complete.
func CompleteRefusal(ctx context.Context, k *topics.Manager, c *releasecheck.Comparison) {
	for _, offer := range c.Offers {
		assumed := c.Assuming(offer)
		switch ch := newChecker(k, assumed); {
		case ch.run(ctx) != nil:
		case ch.impossible:
			c.Withdraw(offer)
		case len(ch.expired) > 0: // its step has the consent for a later start
			c.Complete(offer, ch.steps)
		default:
			c.Complete(offer, append(ch.steps, assumed.HistoryRemedy()...))
		}
	}
	_ = Check(ctx, k, c)
}

// CanReplay reports whether the restore of a savepoint could take the place of a backfill. It gives no past to a new store or sink, and
// compaction may have removed records that follow it.
func CanReplay(k *topics.Manager, s *graph.Selection) bool {
	return !slices.ContainsFunc(s.Nodes(s.Runs), func(n *graph.Node) bool {
		isNew := s.Filled[n.ID] && !s.Existing[n.ID]
		return isNew || (n.Kind == graph.Source && isCompacted(k, n.Topic) && !s.NeedsOnlyLatest(n))
	})
}

func newChecker(k *topics.Manager, c *releasecheck.Comparison) *checker {
	return &checker{Manager: k, comparison: c, selection: c.Backfill}
}

func (ch *checker) run(ctx context.Context) (err error) {
	k, c := ch.Manager, ch.comparison
	if ch.committed, err = k.Admin.FetchOffsets(ctx, k.Plan.App); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("cannot read the committed offsets of consumer group %s: %w", k.Plan.App, err)
	}
	s, begun := c.Backfill, HasBegun(k.Plan, c)
	for _, n := range s.Nodes(s.Runs) {
		if sharesFrontier(s, n) {
			ch.checkFrontier(n)
		}
		switch err = nil; {
		case n.Editor != nil && s.Existing[n.ID] && !s.Copied[n.ID]:
			err = ch.checkEdits(ctx, n)
		case s.Corrects(n):
			err = ch.checkCorrectedSink(ctx, n)
		case begun, s.ReplacesRows(n):
		case n.Kind == graph.Source:
			err = ch.checkSource(ctx, n)
		case n.Kind == graph.Sink && n.Topic != "":
			err = ch.checkSink(ctx, n)
		case n.Kind == graph.Database && slices.Contains(c.Next.FilledDatabases, n.Name):
			ch.refuse(n, fmt.Sprintf("%s has received past results from an earlier backfill, which was undone or abandoned", c.SubjectOf(n)),
				remedy.Otherf("empty its tables, and give it another name"))
		}
		if err != nil {
			return err
		}
	}
	ch.refuseExpired()
	return ch.checkCompactedSinks(ctx)
}

func (ch *checker) refuse(subject *graph.Node, cause string, remedies ...remedy.Remedy) {
	ch.comparison.Refuse(remedy.Problem{Subject: subject.Declared(), Cause: cannotBackfill + cause, Remedies: remedies})
}

const cannotBackfill = "cannot backfill: "

// need notes how to resolve a refusal and keep the backfill. Without a step, that is impossible.
func (ch *checker) need(steps ...remedy.Remedy) {
	ch.steps = append(ch.steps, steps...)
	ch.impossible = ch.impossible || len(steps) == 0
}

func (ch *checker) checkSource(ctx context.Context, n *graph.Node) error {
	s := ch.selection
	o, ok := ch.committed.Lookup(n.Topic, 0)
	if unfilled := s.Unfilled(n); len(unfilled) > 0 && (!ok || o.At < 0) { // the new release resumes where the side run has stopped
		cause := fmt.Sprintf("topic %s is a new input, and %s would miss the records that the backfill reads from it",
			n.Topic, unfilled[0].Declared())
		ch.refuse(n, cause, remedy.BackfillToo.With("that too"), remedy.Otherf("add the input in a release of its own first"))
	}
	if ch.WillCreate(n.Topic) {
		return nil
	}
	configs, err := ch.Catalog.Configs(n.Topic)
	if err != nil {
		return fmt.Errorf("a backfill must know whether topic %s is compacted; grant DescribeConfigs on it: %w", n.Topic, err)
	}
	policy := configs["cleanup.policy"]
	if policy == "compact" && s.NeedsOnlyLatest(n) {
		return nil
	}
	if isCompacted(ch.Manager, n.Topic) && !s.NeedsOnlyLatest(n) {
		past := &compactedPast{topics: ch.Manager, selection: s, source: n}
		if loss, err := past.findLoss(ctx, func(client.TopicPartition) int64 { return math.MaxInt64 }); err != nil {
			return err
		} else if loss != "" {
			ch.refuse(n, loss, past.remedies()...)
			ch.need(past.currentRowsRemedy()...)
			return nil
		}
	}
	return ch.checkRetained(ctx, n)
}

// maxListed limits the partitions and failed records that a message names.
const maxListed = 10

// checkSink refuses a sink topic with records. They may be results of an earlier release or of an abandoned backfill.
func (ch *checker) checkSink(ctx context.Context, n *graph.Node) error {
	bounds, err := topicio.Bounds(ctx, ch.Client, topicio.HighWatermark, n.Topic)
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		ch.refuse(n, "sink topic "+n.Topic+" does not exist", remedy.Otherf("create it"))
		ch.need(remedy.Otherf("create topic %s", n.Topic))
		return nil
	case err == nil && !bounds.IsEmpty():
		ch.refuse(n, "the new sink "+n.Topic+" would receive all past results, but its topic already has records",
			remedy.NewSink.With("to another topic"), remedy.ClearSink.With(), remedy.AddSinkLater.With())
		ch.need(remedy.EmptyTopic.With(n.Topic))
	}
	return err
}

// checkEdits refuses to compute a table again that operators may have edited. A restore deletes the record of earlier edits.
func (ch *checker) checkEdits(ctx context.Context, table *graph.Node) error {
	bounds, err := topicio.Bounds(ctx, ch.Client, topicio.HighWatermark, ch.Plan.EditsTopic(table))
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	if !bounds.IsEmpty() || ch.comparison.Next.Generation > 0 {
		ch.refuse(table, "table "+table.Declared()+" would be computed again from its input, without the edits that may have been made "+
			"to its rows by hand",
			remedy.Otherf("to accept that, remove its Editable call in this release"))
	}
	return nil
}

// checkFrontier refuses a store that has closed more than the watermark of its task would close. The side run could not get that far, which
// the merge would find only after the application has stopped.
func (ch *checker) checkFrontier(store *graph.Node) {
	sub := ch.Plan.SubOf(store)
	for _, in := range ch.Plan.DrivingInputs(store) {
		for p, o := range ch.committed[ch.Plan.TopicOf(in)] {
			meta, _ := checkpoint.DecodeMeta(o.Metadata) // an offset without metadata has no frontiers
			reachable := max(flow.Shift(flow.Behind(meta.Task, sub.Delays[store.ID]), -store.Grace), initialFrontier(ch.selection, store))
			isAhead := func(f checkpoint.Frontier) bool { return f.Store == flow.StoreHash(store.Name) && f.Closed > reachable }
			if sub.Stages[in.ID] == sub.Stages[store.ID] && slices.ContainsFunc(meta.Frontiers, isAhead) {
				cause := fmt.Sprintf("partition %d of %s is ahead of the watermark of its task, because an earlier release has added a slower "+
					"input or extended a grace period", p, ch.comparison.SubjectOf(store))
				ch.refuse(store, cause, remedy.Otherf("deploy again once the watermark has caught up, which streamrun why explains"))
				return
			}
		}
	}
}
