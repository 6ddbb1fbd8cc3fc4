package backfill

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/topicio"
)

// eachRecord visits the committed records of a topic.
func (r *Run) eachRecord(ctx context.Context, topic string, visit func(*kgo.Record)) error {
	var bounds topicio.Ranges
	err := r.retry(ctx, func() (err error) {
		bounds, err = topicio.Bounds(ctx, r.topics.Client, topicio.HighWatermark, topic)
		return err
	})
	if err != nil {
		return err
	}
	for rec, err := range topicio.Scan(ctx, r.job.Client, bounds) {
		if err != nil {
			return err
		}
		visit(rec)
	}
	return nil
}

func (r *Run) eachFailure(ctx context.Context, visit func(*kgo.Record)) error {
	return r.eachRecord(ctx, r.slice.Slice.Failures.Topic, visit)
}

// warnOfFailures logs the records that the filled stores lack.
func (r *Run) warnOfFailures(ctx context.Context) error {
	var first []string
	count := 0
	err := r.eachFailure(ctx, func(rec *kgo.Record) {
		if len(rec.Value) == 0 { // see flow.Failures
			return
		}
		if count++; count <= maxListed {
			first = append(first, string(rec.Value))
		}
	})
	if count > 0 {
		r.job.Log.Warn("records have failed in the backfill, so its results lack them; to include them, redrive their dead letters, or "+
			"fix the cause, raise the backfill's revision, and deploy again", "records", count, "first", first)
	}
	return err
}

// checkFailures refuses results that lack a record of which nothing else would tell. At an operator that the application runs too, the side
// run writes no dead letter: a second one would let a redrive count the record twice. The application must therefore have one.
func (g *merger) checkFailures(ctx context.Context) error {
	topics := g.whole.PolicyTopics()
	if slices.ContainsFunc(topics, func(topic string) bool { return slices.Contains(g.whole.Dropped, topic) }) {
		return nil
	}
	lost := map[string]string{} // descriptions, by flow.FailedRecords.Source
	err := g.eachFailure(ctx, func(rec *kgo.Record) {
		if failed, ok := flow.FailedRecordOf(rec); ok {
			lost[failed.Source()] = string(rec.Value)
		}
	})
	for _, topic := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(topics, g.manifest.Inventory.DeadLetters)))) {
		if err != nil || len(lost) == 0 {
			break
		}
		err = g.eachRecord(ctx, topic, func(letter *kgo.Record) {
			for _, source := range flow.SourcesOfLetter(letter, g.whole.App) {
				delete(lost, source)
			}
		})
		if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.UnknownTopicOrPartition) {
			err = nil
		}
	}
	if err != nil || len(lost) == 0 || len(topics) == 0 {
		return err
	}
	first := slices.Sorted(maps.Values(lost))[:min(len(lost), maxListed)]
	return remedy.Problem{
		Cause: fmt.Sprintf("the results of the backfill would lack %d records that have failed in it, and for which it finds no dead letter "+
			"(%s)", len(lost), strings.Join(first, "; ")),
		Remedies: []remedy.Remedy{
			remedy.Otherf("fix the cause, raise the revision of %s, and deploy again", remedy.BackfillName.In(g.whole.Language())),
			remedy.SetDropState.With(topics[0]).For("to give them up, as if you have purged their dead letters"),
		},
	}
}
