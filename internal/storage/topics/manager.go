package topics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/state"
)

// Manager creates and validates the topics of an application.
type Manager struct {
	Admin       *kadm.Client
	Catalog     *client.Catalog
	Plan        *graph.Plan
	Replication int16 // -1 for the brokers' default

	Log *slog.Logger
	// Inventory stores the descriptions of the internal topics. Fit checks a store's local state against its descriptor
	// and changelog topic ID.
	Inventory *inventory.Log
	Fit       func(store state.Descriptor, changelog [16]byte) error

	current         *inventory.Inventory
	inventoryDenied bool // the inventory is inaccessible, and a warning was logged
}

// Prepare waits for the user topics, validates existing internal topics and creates the missing ones.
func (k *Manager) Prepare(ctx context.Context) (*Layout, error) {
	names := k.userTopics()
	if err := k.awaitTopics(ctx, names); err != nil {
		return nil, err
	}
	layout, err := NewLayout(k.Plan, func(topic string) int32 {
		t, _ := k.Catalog.Topic(topic)
		return t.Partitions
	})
	if err != nil {
		return nil, err
	}
	specs := k.internal(layout)
	missing, err := k.checkAll(ctx, specs)
	if err != nil {
		return nil, err
	}
	// Record topics before creating them, so that a crash cannot leave an untracked topic.
	if err := k.reconcileInventory(ctx, layout); err != nil {
		return nil, err
	}
	if err := k.checkReplacedInputs(ctx, layout); err != nil {
		return nil, err
	}
	if err := k.create(ctx, missing...); err != nil {
		return nil, err
	}
	if len(missing) > 0 {
		if err := k.reconcileInventory(ctx, layout); err != nil {
			return nil, err
		}
	}
	for _, w := range specs {
		layout.Counts[w.name] = w.partitions
	}
	return layout, nil
}

// checkAll validates the existing internal topics and returns the missing ones.
func (k *Manager) checkAll(ctx context.Context, all []topicSpec) (missing []topicSpec, err error) {
	for _, w := range all {
		t, err := k.find(ctx, w.name)
		if err == nil && t != nil && w.grows && t.Partitions < w.partitions {
			t, err = k.grow(ctx, w)
		}
		if err == nil && t != nil {
			err = k.check(ctx, w, t)
		}
		if err != nil {
			return nil, err
		}
		if t == nil {
			missing = append(missing, w)
		}
	}
	return missing, nil
}

// userTopics lists the topics that the topology names, and dead-letter topics.
func (k *Manager) userTopics() []string {
	var names []string
	for _, n := range k.Plan.Nodes {
		if (n.Kind == graph.Source || n.Kind == graph.Sink || n.Kind == graph.Global) && n.Topic != "" {
			names = append(names, n.Topic)
		}
		if n.Policy != nil && n.Policy.Action == flow.DeadLetter {
			names = append(names, n.Policy.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// topicSpec is the required partition count and configuration of an internal topic.
type topicSpec struct {
	name       string
	partitions int32
	configs    map[string]string
	policy     string // cleanup.policy
	grows      bool   // partitions may be added, because the topic is not partitioned by key

	sourceBytes int64 // the largest max.message.bytes of the sources that feed it
}

func (k *Manager) internal(l *Layout) (list []topicSpec) {
	add := func(n *graph.Node, w topicSpec) {
		w.sourceBytes = k.sourceMaxBytes(n)
		list = append(list, w)
	}
	for i, s := range k.Plan.Subs {
		for _, n := range s.Stores {
			policy := "compact"
			if n.Store.Kind != "key-value" && n.Store.Kind != state.Processing && n.Store.Kind != state.Versions {
				policy = "compact,delete"
			}
			add(n, newTopicSpec(k.Plan.ChangelogTopic(n), l.Tasks[i], policy))
		}
		for _, n := range s.Databases {
			w := newTopicSpec(k.Plan.ChangelogTopic(n), l.Tasks[i], "delete")
			w.grows = true
			add(n, w)
		}
		for _, n := range s.Repartitions {
			add(n, newTopicSpec(k.Plan.RepartitionTopic(n), l.Counts[k.Plan.RepartitionTopic(n)], "delete"))
		}
	}
	return list
}

// newTopicSpec returns the spec of an internal topic. Retention is unlimited: timestamps are event times, so time-based
// retention could delete live state. Obsolete records are purged with DeleteRecords.
func newTopicSpec(name string, partitions int32, policy string) topicSpec {
	far := strconv.FormatInt(math.MaxInt64, 10)
	w := topicSpec{name: name, partitions: partitions, policy: policy, configs: map[string]string{
		"cleanup.policy":                  policy,
		"retention.ms":                    "-1",
		"retention.bytes":                 "-1",
		"message.timestamp.type":          "CreateTime",
		"message.timestamp.before.max.ms": far,
		"message.timestamp.after.max.ms":  far,
	}}
	if policy != "delete" {
		w.configs["delete.retention.ms"] = "604800000" // 7 days: local state older than half of it is not trusted
	}
	return w
}

// create creates internal topics, tolerating concurrent creation by other instances, and waits for their metadata.
func (k *Manager) create(ctx context.Context, missing ...topicSpec) error {
	for _, w := range missing {
		switch err := k.createTopic(ctx, w); {
		case errors.Is(err, kerr.TopicAlreadyExists): // created concurrently by another instance
		case err != nil:
			return fmt.Errorf("cannot create internal topic %s: %w", w.name, err)
		default:
			k.Log.Info("created internal topic", "topic", w.name, "partitions", w.partitions, "cleanup_policy", w.policy)
		}
	}
	for _, w := range missing {
		t, err := k.awaitCreated(ctx, w.name)
		if err == nil {
			err = k.check(ctx, w, t)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// grow adds partitions to a topic, tolerating a concurrent increase by another instance.
func (k *Manager) grow(ctx context.Context, w topicSpec) (*flow.Topic, error) {
	resp, err := k.Admin.UpdatePartitions(ctx, int(w.partitions), w.name)
	if err == nil {
		err = resp.Error()
	}
	if err != nil && !errors.Is(err, kerr.InvalidPartitions) {
		return nil, fmt.Errorf("cannot increase internal topic %s to %d partitions, one per task; use kafka-topics.sh --alter "+
			"--partitions: %w", w.name, w.partitions, err)
	}
	for began := time.Now(); ; {
		t, err := k.find(ctx, w.name)
		if err != nil || t != nil && t.Partitions >= w.partitions || time.Since(began) > metadataTimeout {
			return t, err
		}
		if err := sleep.For(ctx, 20*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

func (k *Manager) find(ctx context.Context, name string) (*flow.Topic, error) {
	if err := k.Catalog.Load(ctx, name); err != nil {
		return nil, err
	}
	return k.Catalog.Known(name), nil
}
