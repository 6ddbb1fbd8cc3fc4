package topics

import (
	"context"
	"maps"
	"math"
	"strconv"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/store"
)

// Names of topic configs.
const (
	cleanupPolicy       = "cleanup.policy"
	deleteRetentionMs   = "delete.retention.ms"
	maxMessageBytes     = "max.message.bytes"
	retentionBytes      = "retention.bytes"
	retentionMs         = "retention.ms"
	segmentBytes        = "segment.bytes"
	timestampAfterMs    = "message.timestamp.after.max.ms"
	timestampBeforeMs   = "message.timestamp.before.max.ms"
	timestampEitherMs   = "message.timestamp.difference.max.ms" // before Kafka 4
	timestampType       = "message.timestamp.type"
	uncleanLeaderEnable = "unclean.leader.election.enable"
)

// Values of topic configs.
const (
	createTime       = "CreateTime"
	unlimited        = "-1"
	noTimestampLimit = "9223372036854775807"
	// tombstoneRetention is 7 days. Local state older than half of it is not trusted.
	tombstoneRetention = "604800000"
	// purgedSegmentBytes is the segment size of purged topics. Brokers free disk space only in whole segments, which are 1 GiB by
	// default. 50 MiB is the least that Confluent Cloud accepts.
	purgedSegmentBytes = 50 << 20
)

// A role is what an internal topic is used for. It determines which configs the topic needs.
type role int

const (
	compactedLog role = iota // the inventory, or the changelog of a store that deletes rows with tombstones
	windowedLog              // a changelog that is compacted, and purged as its windows close
	databaseLog              // the log of a database sink, purged once the database has its records
	repartition              // purged once it is processed
	editLog                  // the edits of a table, kept as a record of them
	conflictLog              // rejected edits, kept for the brokers' default retention
	lateLog                  // the dead letters of late records, kept until they are closed
)

// topicSpec is the partition count and configuration of an internal topic.
type topicSpec struct {
	name       string
	partitions int32
	role       role
	overrides  map[string]string // the user's, as far as they apply to the role

	sourceBytes int64 // the largest max.message.bytes of the sources that feed it
}

// internal returns the specs of the changelog and repartition topics.
func (k *Manager) internal(l *Layout) (list []topicSpec) {
	add := func(n *graph.Node, name string, partitions int32, r role) {
		w := k.spec(name, partitions, r)
		w.sourceBytes = k.sourceMaxBytes(n)
		list = append(list, w)
	}
	for i, s := range k.Plan.Subs {
		for _, n := range s.Stores {
			r := compactedLog
			if n.Store.Kind != "key-value" && n.Store.Kind != store.Processing && n.Store.Kind != store.Versions {
				r = windowedLog
			}
			add(n, k.Plan.ChangelogTopic(n), l.Tasks[i], r)
		}
		for _, n := range s.Databases {
			add(n, k.Plan.ChangelogTopic(n), l.Tasks[i], databaseLog)
		}
		for _, n := range s.Repartitions {
			add(n, k.Plan.RepartitionTopic(n), l.Counts[k.Plan.RepartitionTopic(n)], repartition)
		}
	}
	return list
}

// CreateKeyedFor is CreateKeyed for a topic that accepts the same records as the internal topic of n.
func (k *Manager) CreateKeyedFor(ctx context.Context, name string, n *graph.Node) error {
	most := int32(k.sourceMaxBytes(n))
	if deployed, err := k.Catalog.Topic(k.Plan.ChangelogTopic(n)); err == nil { // its limit may have been raised
		most = max(most, deployed.MaxBytes)
	}
	return k.CreateKeyed(ctx, name, most)
}

func (k *Manager) inventorySpec() topicSpec { return k.spec(k.Inventory.Topic, 1, compactedLog) }

func (k *Manager) spec(name string, partitions int32, r role) topicSpec {
	w := topicSpec{name: name, partitions: partitions, role: r, overrides: maps.Clone(k.Overrides)}
	if w.holdsState() { // restoration could not tell that retention had deleted live rows
		delete(w.overrides, retentionMs)
		delete(w.overrides, retentionBytes)
	} else {
		delete(w.overrides, deleteRetentionMs)
	}
	return w
}

// holdsState reports whether the topic keeps the latest record of each key, rather than records until they are consumed.
func (w topicSpec) holdsState() bool { return w.role == compactedLog || w.role == windowedLog }

// isReport reports whether the job only writes the topic, so that no config can affect its results.
func (w topicSpec) isReport() bool { return w.role == conflictLog || w.role == lateLog }

// grows reports whether partitions may be added, because the topic is not partitioned by key.
func (w topicSpec) grows() bool { return w.role == databaseLog }

// policy returns the preferred cleanup.policy. Brokers purge only topics whose policy includes delete.
func (w topicSpec) policy() string {
	switch w.role {
	case compactedLog:
		return "compact"
	case windowedLog:
		return "compact,delete"
	}
	return "delete"
}

// required returns the configs that correctness needs with a cleanup policy, and the user's overrides. Retention is unlimited:
// timestamps are event times, so retention could delete live records. Obsolete ones are purged with DeleteRecords.
func (w topicSpec) required(policy string) map[string]string {
	configs := map[string]string{cleanupPolicy: policy}
	if policy != "compact" && !w.isReport() {
		configs[retentionMs], configs[retentionBytes] = unlimited, unlimited
	}
	if w.role == repartition { // other topics have the event time in the row or in a header
		configs[timestampType] = createTime
	}
	maps.Copy(configs, w.overrides)
	return configs
}

// A preference is a config that a topic should have, and can do without if the brokers reject it.
type preference struct {
	key    string
	values []string // best first
}

// preferences returns the configs that are not in required. defaultBytes is the brokers' default for max.message.bytes.
func (w topicSpec) preferences(required map[string]string, defaultBytes int64) (list []preference) {
	add := func(key string, values ...string) {
		if _, ok := required[key]; !ok {
			list = append(list, preference{key, values})
		}
	}
	if w.role == conflictLog {
		return nil
	}
	add(retentionMs, unlimited)
	add(retentionBytes, unlimited)
	add(timestampType, createTime)
	if _, ok := required[timestampEitherMs]; !ok {
		add(timestampBeforeMs, noTimestampLimit)
		add(timestampAfterMs, noTimestampLimit)
	}
	if w.holdsState() {
		add(deleteRetentionMs, tombstoneRetention)
	}
	batchBytes := defaultBytes
	if w.sourceBytes > defaultBytes || w.role == lateLog && w.sourceBytes == defaultBytes { // a dead letter adds headers to its record
		batchBytes = min(w.sourceBytes+recordOverhead, math.MaxInt32)
		add(maxMessageBytes, strconv.FormatInt(batchBytes, 10), strconv.FormatInt(w.sourceBytes, 10))
	}
	if w.role != compactedLog { // brokers reject a batch that is larger than a segment
		chosen, _ := strconv.ParseInt(required[maxMessageBytes], 10, 32)
		add(segmentBytes, strconv.FormatInt(max(purgedSegmentBytes, batchBytes, chosen), 10))
	}
	return list
}

// withBest returns the required configs together with the best value of each preference.
func withBest(required map[string]string, preferences []preference) map[string]string {
	configs := maps.Clone(required)
	for _, p := range preferences {
		configs[p.key] = p.values[0]
	}
	return configs
}
