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
	"github.com/weirstream/weir/internal/kafka/client"
)

// warnOfReplays warns about deduplication windows that are shorter than the retention of an upstream source or
// dead-letter topic. A record replayed after the window is dropped as late, even if it is not a duplicate.
func warnOfReplays(p *graph.Plan, topic func(name string) *flow.Topic, log *slog.Logger) {
	for _, n := range p.Nodes {
		if n.Horizon == 0 {
			continue
		}
		seen := map[string]bool{}
		for _, up := range p.Upstream(n) {
			for _, name := range replayableTopics(up) {
				t := topic(name)
				if t == nil || seen[name] || t.RetentionMs <= n.Horizon {
					continue
				}
				seen[name] = true
				log.Warn("deduplication window is shorter than the topic's retention, so older replayed records are dropped as "+
					"late even if they are not duplicates; lengthen the window or shorten the retention",
					"operator", n.Name, "within", time.Duration(n.Horizon)*time.Millisecond, "topic", name, "retention", retentionText(t))
			}
		}
	}
}

// replayableTopics returns the topics from which records can be replayed into a node.
func replayableTopics(n *graph.Node) (names []string) {
	if n.Kind == graph.Source {
		names = append(names, n.Topic)
	}
	if n.Policy != nil && n.Policy.Action == flow.DeadLetter {
		names = append(names, n.Policy.Topic)
	}
	return names
}

func retentionText(t *flow.Topic) string {
	if t.RetentionMs == flow.Forever {
		return "unlimited"
	}
	return (time.Duration(t.RetentionMs) * time.Millisecond).String()
}

// warnOfAtLeastOnce names the operators whose results need exactly-once.
func warnOfAtLeastOnce(cfg *Config) {
	var names []string
	for _, n := range cfg.Plan.NeedTransactions() {
		names = append(names, fmt.Sprintf("%s (%s)", n.Declared(), n.Where))
	}
	if len(names) > 0 && !cfg.ExactlyOnce {
		cfg.Log.Warn("under at_least_once, a crash can leave the results of these operators wrong until they are backfilled; "+
			"set guarantee to exactly_once to prevent that", "operators", strings.Join(names, ", "))
	}
}

// warnOfLogAppendTime warns about source topics that use LogAppendTime. The broker overwrites the producer's timestamps
// there, so event time is ingestion time and republished records appear new.
func warnOfLogAppendTime(cfg *Config, catalog *client.Catalog) {
	names := sourceTopics(cfg.Plan)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if catalog.UsesLogAppendTime(name) {
			cfg.Log.Warn("source topic uses LogAppendTime, so event time is the broker's append time unless it is extracted "+
				"from values with "+remedy.Timestamps.In(cfg.Plan.Language()),
				"topic", name, "message_timestamp_type", "LogAppendTime")
		}
	}
}

// warnOfManyWorkers warns if the smallest buffers of the workers that can get a task would take more than half of MemoryLimit. tasks has
// the count of each sub-topology.
func warnOfManyWorkers(cfg *Config, tasks []int32) {
	var total int64
	for _, n := range tasks {
		total += int64(n)
	}
	const perWorker = 2 * minWorkerBuffer
	if busy, fit := min(int64(cfg.Workers), total), max(cfg.MemoryLimit/perWorker, 1); busy > fit {
		cfg.Log.Warn(fmt.Sprintf("the workers' buffers can exceed the memory limit on a backlog; set workers to at most %d, "+
			"or memory-limit to at least %dMiB", fit, busy*perWorker>>20), "workers", cfg.Workers, "memory_limit", cfg.MemoryLimit)
	}
}
