package backfill

import (
	"cmp"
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
	"github.com/weirstream/weir/internal/sink/dlq"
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
		err = g.matchLetters(ctx, topic, lost)
		if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.UnknownTopicOrPartition) {
			err = nil
		}
	}
	if err != nil || len(lost) == 0 || len(topics) == 0 {
		return err
	}
	first := slices.Sorted(maps.Values(lost))[:min(len(lost), maxListed)]
	return remedy.Problem{
		Cause: fmt.Sprintf("the results of the backfill would lack %d records that have failed in it, and for which it finds no open dead "+
			"letter (%s)", len(lost), strings.Join(first, "; ")),
		Remedies: []remedy.Remedy{
			remedy.Otherf("fix the cause, raise the revision of %s, and deploy again", remedy.BackfillName.In(g.whole.Language())),
			remedy.SetDropState.With(topics[0]).For("to give them up, as if you have purged their dead letters"),
		},
	}
}

// matchLetters removes from lost the records that have a dead letter in topic. A dead letter that was redriven to a repartition topic
// does not count, unless its record has failed again: the side run has repartition topics of its own, and never reads that repair.
func (g *merger) matchLetters(ctx context.Context, topic string, lost map[string]string) error {
	var matched []string
	internal := map[dlq.ID]string{} // the matches in repartition topics
	err := g.eachRecord(ctx, topic, func(letter *kgo.Record) {
		for _, source := range flow.SourcesOfLetter(letter, g.whole.App) {
			if _, ok := lost[source]; !ok {
				continue
			}
			matched = append(matched, source)
			if l := dlq.Parse(letter); flow.IsRepartitionTopic(l.App, l.Destination()) {
				internal[l.ID] = source
			}
		}
	})
	if err != nil {
		return err
	}
	repaired, err := g.findRepaired(ctx, topic, internal)
	for _, source := range matched {
		if !repaired[source] {
			delete(lost, source)
		}
	}
	for source := range repaired {
		lost[source] += ", and its dead letter was redriven to a repartition topic, which a backfill computes again"
	}
	return err
}

// findRepaired returns the sources of those dead letters whose redrive has succeeded.
func (g *merger) findRepaired(ctx context.Context, topic string, sources map[dlq.ID]string) (map[string]bool, error) {
	if len(sources) == 0 {
		return nil, nil
	}
	var letters *dlq.Topic
	if err := g.retry(ctx, func() (err error) { letters, err = dlq.Open(ctx, g.topics.Client, topic); return err }); err != nil {
		return nil, err
	}
	redriven, stillFails := map[string]string{}, map[string]bool{} // by the first position of the record
	err := letters.Each(ctx, func(l *dlq.Letter) error {
		o := l.Origin
		if o == nil {
			return nil
		}
		switch first := cmp.Or(l.First, flow.PlaceOf(o.Topic, o.Partition, o.Offset, o.Time.UnixMilli())); {
		case l.Status == "" || l.Status == dlq.Purged:
			stillFails[first] = true
		case l.Status == dlq.Redriven && sources[l.ID] != "":
			redriven[first] = sources[l.ID]
		}
		return nil
	})
	repaired := map[string]bool{}
	for first, source := range redriven {
		if !stillFails[first] {
			repaired[source] = true
		}
	}
	return repaired, err
}
