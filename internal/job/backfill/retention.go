package backfill

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// An expiredSource has lost records that the side run would read.
type expiredSource struct {
	node       *graph.Node
	partitions []string  // where each now starts
	whole      time.Time // it provably has all records from this time on; zero if there is no such time
}

// proofTime returns the time in ms below which a record of a source proves that none before it is from start on. Records may be out of
// order by the bound of the watermark.
func proofTime(source *graph.Node, start time.Time) int64 {
	return max(start.UnixMilli()-source.Reader.Strategy.BoundMs(), 0)
}

// checkRetained notes a source that has lost records which the side run would read.
func (ch *checker) checkRetained(ctx context.Context, n *graph.Node) error {
	starts, err := ch.Admin.ListStartOffsets(ctx, n.Topic)
	from, firsts, proofs := ch.selection.StartOf(n), starts, starts
	if err == nil && !from.IsZero() {
		firsts, err = firstOffsets(ctx, ch.Manager, n.Topic, from.UnixMilli())
	}
	if err == nil && !from.IsZero() {
		proofs, err = firstOffsets(ctx, ch.Manager, n.Topic, proofTime(n, from))
	}
	if err := cmp.Or(err, starts.Error()); err != nil {
		return fmt.Errorf("cannot list the offsets of topic %s: %w", n.Topic, err)
	}
	var lost []string
	for p := range int32(len(starts[n.Topic])) {
		start, first := starts[n.Topic][p].Offset, firsts[n.Topic][p].Offset
		if o, ok := ch.committed.Lookup(n.Topic, p); ok && o.At >= 0 && first > max(o.At, start) {
			cause := fmt.Sprintf("the application has not reached %s in %v", from.UTC().Format(time.RFC3339), client.Partition(n.Topic, p))
			ch.refuse(n, cause, remedy.EarlierSince.With())
		}
		// An older record shows that none after the start was deleted. For an empty partition, only the retention can.
		proof := proofs[n.Topic][p]
		isEmpty, retention := proof.Timestamp < 0, ch.Catalog.Known(n.Topic).RetentionMs
		expiredEarlier := isEmpty && !from.IsZero() && retention != flow.Forever && time.Since(from).Milliseconds() < retention
		if start > 0 && proof.Offset <= start && !expiredEarlier {
			lost = append(lost, fmt.Sprintf("partition %d at offset %d", p, start))
		}
	}
	if len(lost) == 0 {
		return nil
	}
	if tables, s := ch.selection.WithCurrentRows(n); !s.Runs[n.ID] && releasecheck.CurrentRowsRemedy(tables) != nil { // only lookups need it
		ch.refuse(n, fmt.Sprintf("topic %s has deleted old records, and now starts in %s", n.Topic, lost[0]),
			slices.Insert(releasecheck.CurrentRowsRemedy(tables), 0, releasecheck.NoBackfillRemedy)...)
		ch.need(releasecheck.CurrentRowsRemedy(tables)...)
		return nil
	}
	whole, err := ch.wholeSince(ctx, n, starts)
	ch.expired = append(ch.expired, expiredSource{n, lost[:min(len(lost), maxListed)], whole})
	return err
}

// wholeSince returns a time that checkRetained accepts for a source, or zero.
func (ch *checker) wholeSince(ctx context.Context, source *graph.Node, starts kadm.ListedOffsets) (time.Time, error) {
	topic := source.Topic
	oldest, err := ch.Admin.ListOffsetsAfterMilli(ctx, 0, topic)
	if err := cmp.Or(err, oldest.Error()); err != nil {
		return time.Time{}, fmt.Errorf("cannot list the offsets of topic %s: %w", topic, err)
	}
	since, retention := int64(0), ch.Catalog.Known(topic).RetentionMs
	for p, first := range oldest[topic] {
		switch {
		case starts[topic][p].Offset == 0:
		case first.Timestamp >= 0:
			since = max(since, first.Timestamp+source.Reader.Strategy.BoundMs()+1)
		case retention == flow.Forever:
			return time.Time{}, nil
		default: // a tenth of the retention is left to deploy the release
			since = max(since, time.Now().UnixMilli()-retention/10*9)
		}
	}
	return time.UnixMilli(since), nil
}

// refuseExpired refuses all expired sources at once, because a backfill has one start. It offers Since only if that applies to them all.
func (ch *checker) refuseExpired() {
	if len(ch.expired) == 0 {
		return
	}
	since := slices.MaxFunc(ch.expired, func(a, b expiredSource) int { return a.whole.Compare(b.whole) }).whole
	var causes []string
	helps := true
	for _, e := range ch.expired {
		causes = append(causes, fmt.Sprintf("topic %s has deleted old records, and now starts in %s", e.node.Topic,
			strings.Join(e.partitions, ", ")))
		helps = helps && !e.whole.IsZero() && ch.selection.WithSince(since).StartOf(e.node).Equal(since)
	}
	remedies := []remedy.Remedy{releasecheck.NoBackfillRemedy}
	if helps {
		remedies = append(remedies, ch.comparison.SinceRemedy(since))
		ch.need(ch.comparison.SinceRemedy(since))
	} else {
		ch.need()
	}
	ch.refuse(ch.expired[0].node, strings.Join(causes, "; "), remedies...)
}
