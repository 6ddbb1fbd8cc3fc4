package topics

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// A GrowthError reports that the partition count of a topic no longer matches the layout.
type GrowthError struct {
	Topic     string
	From, To  int32
	Resumable bool // the application can continue with a new layout
}

// rescaleRemedy says how to move the state to another partition count. Only a restore can split a job that has records in flight.
const rescaleRemedy = releasecheck.DeployRemedy + ", which moves the rows to their new partitions (if the job has stopped with " +
	`unprocessed records in its repartition topics, run "streamrun savepoint take" and then "streamrun restore")`

func (e *GrowthError) Error() string {
	change := fmt.Sprintf("topic %s had %d partitions when the app started, and has %d now: ", e.Topic, e.From, e.To)
	if e.Resumable {
		return change + "restart the application to read the new partitions from the beginning"
	}
	return change + "keys no longer map to the partitions that hold their state" + remedy.List(
		"to keep the state, "+rescaleRemedy,
		fmt.Sprintf("to keep the task count of a source too, add a Repartition with stream.Partitions(%d) before you deploy", e.From),
		"to discard the state, reset the application, then start it",
	)
}

// CheckGrowth returns a *GrowthError if a source has more partitions than the layout. One observation is enough,
// because partition counts never decrease. It is safe for concurrent use.
func (w *Watch) CheckGrowth(counts map[string]int32) error {
	for _, topic := range slices.Sorted(maps.Keys(counts)) {
		if counts[topic] > w.layout.Partitions(topic) {
			return w.growth(topic, counts[topic])
		}
	}
	return nil
}

// growth judges the new partition count of a topic in the layout.
func (w *Watch) growth(topic string, to int32) *GrowthError {
	e := &GrowthError{Topic: topic, From: w.layout.Partitions(topic), To: to}
	plan := w.manager.Plan
	switch _, named := w.ids[topic]; {
	case to < e.From: // recreated, on brokers without topic IDs
	case !named: // the next match of its pattern accepts or skips it
		e.Resumable = true
	case slices.Contains(namedSources(plan), topic):
		e.Resumable = w.layout.absorbs(plan, topic, to)
	default: // another instance may have expanded the log of a database sink already
		e.Resumable = slices.ContainsFunc(w.manager.internal(w.layout), func(t topicSpec) bool { return t.name == topic && t.grows() })
	}
	return e
}

// absorbs reports whether a source can grow to a partition count while every store and every other input keeps its own.
func (l *Layout) absorbs(p *graph.Plan, source string, partitions int32) bool {
	counts := maps.Clone(l.Counts)
	counts[source] = partitions
	next, err := runningLayout(p, func(topic string) int32 { return counts[topic] })
	if err != nil {
		return false
	}
	for topic, n := range next.Counts {
		if n != counts[topic] {
			return false
		}
	}
	return !slices.ContainsFunc(p.Subs, func(s *graph.Sub) bool { return len(s.Stores) > 0 && next.Tasks[s.ID] != l.Tasks[s.ID] })
}

// FixedSources lists the source topics that cannot gain partitions without stopping the application.
func (l *Layout) FixedSources(p *graph.Plan) []string {
	return slices.DeleteFunc(namedSources(p), func(topic string) bool { return l.absorbs(p, topic, slices.Max(l.Tasks)+1) })
}

// GroupPredatesGrowth reports whether the consumer group has read a source only with fewer partitions than it has in l.
func (k *Manager) GroupPredatesGrowth(ctx context.Context, l *Layout) (bool, error) {
	parts := map[string][]int32{}
	for _, topic := range namedSources(k.Plan) {
		for p := range l.Partitions(topic) {
			parts[topic] = append(parts[topic], p)
		}
	}
	committed, err := client.CommittedSoFar(ctx, k.Client, k.Catalog, k.Plan.App, parts)
	if err != nil {
		return false, err
	}
	for topic, offsets := range committed {
		var known int32
		for _, o := range offsets {
			known = max(known, o.Meta.Partitions)
		}
		if known > 0 && known < l.Partitions(topic) {
			return true, nil
		}
	}
	return false, nil
}

// namedSources lists the source topics, except for pattern matches and the edits of tables.
func namedSources(p *graph.Plan) (names []string) {
	for _, n := range p.Nodes {
		if n.Kind == graph.Source && !n.Matched && !n.ServesEdits() {
			names = append(names, n.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
