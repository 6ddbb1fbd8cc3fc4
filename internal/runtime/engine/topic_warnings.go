package engine

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/kafka/client"
)

// A topicWarning reports a topic whose config suits the topology poorly. The startup logs it, and the doctor makes it a finding.
type topicWarning struct {
	remedy.Problem // its subject is the topic
	attrs          []any
}

func newTopicWarning(topic, cause, fix string, attrs ...any) topicWarning {
	w := topicWarning{remedy.NewProblem(cause, fix), attrs}
	w.Subject = topic
	return w
}

func (w topicWarning) log(to *slog.Logger) { to.Warn(w.Error(), w.attrs...) }

func (w topicWarning) finding() describe.Finding {
	var details []string
	for pair := range slices.Chunk(w.attrs, 2) {
		details = append(details, fmt.Sprintf("%v=%v", pair...))
	}
	return describe.Finding{
		Severity: describe.Warning, Topic: w.Subject, Problem: w.Cause + " (" + strings.Join(details, ", ") + ")", Fix: w.Advice(),
	}
}

func topicWarnings(p *graph.Plan, catalog *client.Catalog) []topicWarning {
	return slices.Concat(logAppendTimeWarnings(p, catalog), replayWarnings(p, catalog.Known))
}

// logAppendTimeWarnings reports source topics that use LogAppendTime. The broker overwrites the producer's timestamps
// there, so event time is ingestion time and republished records appear new.
func logAppendTimeWarnings(p *graph.Plan, catalog *client.Catalog) (warnings []topicWarning) {
	names := sourceTopics(p)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if catalog.UsesLogAppendTime(name) {
			warnings = append(warnings, newTopicWarning(name, "source topic uses LogAppendTime, so event time is the broker's append time",
				"unless that is intended, extract it from values with "+remedy.Timestamps.In(p.Language()),
				"topic", name, "message_timestamp_type", "LogAppendTime"))
		}
	}
	return warnings
}

// replayWarnings reports deduplication windows that are shorter than the retention of an upstream source. A record replayed after the
// window is dropped as late, even if it is not a duplicate.
func replayWarnings(p *graph.Plan, topic func(name string) *flow.Topic) (warnings []topicWarning) {
	for _, n := range p.Nodes {
		if n.Horizon == 0 {
			continue
		}
		seen := map[string]bool{}
		for _, up := range p.Upstream(n) {
			if up.Kind != graph.Source || seen[up.Topic] {
				continue
			}
			seen[up.Topic] = true
			if t := topic(up.Topic); t != nil && t.RetentionMs > n.Horizon {
				warnings = append(warnings, newTopicWarning(up.Topic, "deduplication window is shorter than the topic's retention, so older "+
					"replayed records are dropped as late even if they are not duplicates", "lengthen the window or shorten the retention",
					"operator", n.Name, "within", time.Duration(n.Horizon)*time.Millisecond, "topic", up.Topic, "retention", retentionText(t)))
			}
		}
	}
	return warnings
}

func retentionText(t *flow.Topic) string {
	if t.RetentionMs == flow.Forever {
		return "unlimited"
	}
	return (time.Duration(t.RetentionMs) * time.Millisecond).String()
}
