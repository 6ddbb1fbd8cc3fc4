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

// A Keeper creates and checks the topics of an application.
type Keeper struct {
	Admin       *kadm.Client
	Catalog     *client.Catalog
	Plan        *graph.Plan
	Replication int16 // -1 for the brokers' default

	Log *slog.Logger
	// Inventory is where it is kept what internal topics hold. Fit sees to it that
	// what the state directory holds of a store is what its changelog does, by the
	// id of that topic.
	Inventory *inventory.Log
	Fit       func(store state.Descriptor, changelog [16]byte) error

	holds *inventory.Inventory
	told  bool // that the inventory cannot be kept
}

// Prepare checks the topics that users made, creates internal topics that do
// not exist, and checks those that do. An administrator may have made them.
func (k *Keeper) Prepare(ctx context.Context) (*Layout, error) {
	names := k.userTopics()
	if err := k.exist(ctx, names); err != nil {
		return nil, err
	}
	layout, err := Lay(k.Plan, func(topic string) int32 {
		t, _ := k.Catalog.Topic(topic)
		return t.Partitions
	})
	if err != nil {
		return nil, err
	}
	wanted := k.internal(layout)
	missing, err := k.checkAll(ctx, wanted)
	if err != nil {
		return nil, err
	}
	// What is about to be created is noted before: who dies in between leaves no
	// topic that nobody knows of.
	if err := k.takeStock(ctx, layout); err != nil {
		return nil, err
	}
	if err := k.checkReplacedInputs(ctx, layout); err != nil {
		return nil, err
	}
	if err := k.create(ctx, missing...); err != nil {
		return nil, err
	}
	if len(missing) > 0 {
		if err := k.takeStock(ctx, layout); err != nil {
			return nil, err
		}
	}
	for _, w := range wanted {
		layout.Counts[w.name] = w.partitions
	}
	return layout, nil
}

// checkAll checks internal topics that exist, and returns the others.
func (k *Keeper) checkAll(ctx context.Context, all []wanted) (missing []wanted, err error) {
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
func (k *Keeper) userTopics() []string {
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

// A wanted is an internal topic as it must be.
type wanted struct {
	name       string
	partitions int32
	configs    map[string]string
	policy     string // cleanup.policy
	grows      bool   // with the tasks that write it: no key has its place in it

	sourceBytes int64 // the largest max.message.bytes of the sources that feed it
}

func (k *Keeper) internal(l *Layout) (list []wanted) {
	add := func(n *graph.Node, w wanted) {
		w.sourceBytes = k.sourceMaxBytes(n)
		list = append(list, w)
	}
	for i, s := range k.Plan.Subs {
		for _, n := range s.Stores {
			policy := "compact"
			if n.Store.Kind != "key-value" && n.Store.Kind != state.Processing && n.Store.Kind != state.Versions {
				policy = "compact,delete"
			}
			add(n, want(k.Plan.ChangelogTopic(n), l.Tasks[i], policy))
		}
		for _, n := range s.Databases {
			w := want(k.Plan.ChangelogTopic(n), l.Tasks[i], "delete")
			w.grows = true
			add(n, w)
		}
		for _, n := range s.Repartitions {
			add(n, want(k.Plan.RepartitionTopic(n), l.Counts[k.Plan.RepartitionTopic(n)], "delete"))
		}
	}
	return list
}

// want says how an internal topic is made. None of them may lose records by
// their age: timestamps are event times, and a broker that compares them to its
// clock deletes the live rows of an old year. What is not needed any more is
// deleted by DeleteRecords.
func want(name string, partitions int32, policy string) wanted {
	far := strconv.FormatInt(math.MaxInt64, 10)
	w := wanted{name: name, partitions: partitions, policy: policy, configs: map[string]string{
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

// create creates internal topics, unless another instance has just done so, and waits
// until the brokers know of all.
func (k *Keeper) create(ctx context.Context, missing ...wanted) error {
	for _, w := range missing {
		switch err := k.createTopic(ctx, w); {
		case errors.Is(err, kerr.TopicAlreadyExists): // by another instance, just now
		case err != nil:
			return fmt.Errorf("cannot create internal topic %s: %w", w.name, err)
		default:
			k.Log.Info("created internal topic", "topic", w.name, "partitions", w.partitions, "cleanup_policy", w.policy)
		}
	}
	for _, w := range missing {
		t, err := k.appear(ctx, w.name)
		if err == nil {
			err = k.check(ctx, w, t)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// grow gives a topic the partitions that it lacks, unless another instance has just done so.
func (k *Keeper) grow(ctx context.Context, w wanted) (*flow.Topic, error) {
	resp, err := k.Admin.UpdatePartitions(ctx, int(w.partitions), w.name)
	if err == nil {
		err = resp.Error()
	}
	if err != nil && !errors.Is(err, kerr.InvalidPartitions) {
		return nil, fmt.Errorf("internal topic %s needs %d partitions, as many as there are tasks, and could not be given them; do it, as with "+
			"kafka-topics.sh --alter --partitions: %w", w.name, w.partitions, err)
	}
	for began := time.Now(); ; {
		t, err := k.find(ctx, w.name)
		if err != nil || t != nil && t.Partitions >= w.partitions || time.Since(began) > patience {
			return t, err
		}
		if err := sleep.For(ctx, 20*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

func (k *Keeper) find(ctx context.Context, name string) (*flow.Topic, error) {
	if err := k.Catalog.Load(ctx, name); err != nil {
		return nil, err
	}
	return k.Catalog.Known(name), nil
}
