package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// deletionTimeout is how long a deleted topic may remain in the metadata of a broker.
const deletionTimeout = time.Minute

// DryRunInternal checks that the brokers would create the internal topics of a layout, and returns the limits that each would
// have. It changes nothing.
func (k *Manager) DryRunInternal(ctx context.Context, l *Layout) (map[string]*flow.Topic, error) {
	all := map[string]*flow.Topic{}
	for _, w := range k.internal(l) {
		probe := w
		required, defaultBytes, err := k.validateRequired(ctx, probe)
		if errors.Is(err, kerr.TopicAlreadyExists) { // brokers validate nothing else about an existing topic
			probe.name = k.Plan.App + "-" + uuid.NewString()[:8]
			required, defaultBytes, err = k.validateRequired(ctx, probe)
		}
		if err != nil {
			return nil, fmt.Errorf("the brokers would not create internal topic %s: %w", w.name, err)
		}
		configs, err := k.acceptedConfigs(ctx, probe, required, w.preferences(required, defaultBytes))
		if err != nil {
			return nil, fmt.Errorf("cannot validate the configs of internal topic %s: %w", w.name, err)
		}
		t := &flow.Topic{Name: w.name, Partitions: w.partitions, MaxBytes: int32(min(defaultBytes, math.MaxInt32)), Limits: flow.Unlimited}
		if n, err := strconv.ParseInt(configs[maxMessageBytes], 10, 32); err == nil {
			t.MaxBytes = int32(n)
		}
		for key, value := range configs {
			t.Limits.Read(key, value)
		}
		all[w.name] = t
	}
	return all, nil
}

// IsAsSpecified reports whether an existing internal topic has the replication factor that was asked for, accepts batches of
// batchBytes, and has no config that startup would reject or warn of. If the brokers do not describe the topic, the answer is no.
func (k *Manager) IsAsSpecified(ctx context.Context, l *Layout, name string, batchBytes int32) (bool, error) {
	specs := k.internal(l)
	w := specs[slices.IndexFunc(specs, func(w topicSpec) bool { return w.name == name })]
	details, err := k.Admin.ListTopics(ctx, name)
	if err == nil {
		err = k.Catalog.Load(ctx, name)
	}
	if err != nil {
		return false, fmt.Errorf("cannot describe internal topic %s: %w", name, err)
	}
	has, err := k.Catalog.Configs(name)
	isReplicated := k.Replication <= 0 || details[name].Partitions.NumReplicas() == int(k.Replication)
	t := k.Catalog.Known(name)
	return err == nil && len(has) > 0 && isReplicated && t != nil && t.MaxBytes >= batchBytes && len(w.configProblems(has)) == 0, nil
}

// CreateInternal creates the internal topics of a layout that do not exist, and validates all of them.
func (k *Manager) CreateInternal(ctx context.Context, l *Layout) error {
	return k.create(ctx, k.internal(l)...)
}

// CreateInventory creates the inventory topic if it does not exist, and waits until it can be read.
func (k *Manager) CreateInventory(ctx context.Context) error {
	if err := k.ensureInventoryTopic(ctx, true); err != nil {
		return err
	}
	return retryUnknownTopic(ctx, func() error {
		_, _, _, err := k.Inventory.Read(ctx)
		return err
	})
}

// CreateKeyed creates a compacted topic with one partition, unless it exists. It accepts records of maxBytes, if the brokers allow that.
func (k *Manager) CreateKeyed(ctx context.Context, name string, maxBytes int32) error {
	w := k.spec(name, 1, compactedLog)
	w.sourceBytes = int64(maxBytes)
	return k.create(ctx, w)
}

// DeleteByID deletes topics and waits until no broker lists them. A topic that was created again under the same name is spared,
// unless the brokers have no topic IDs.
func (k *Manager) DeleteByID(ctx context.Context, ids map[string]kadm.TopicID) error {
	if len(ids) == 0 {
		return nil
	}
	req, names := kmsg.NewPtrDeleteTopicsRequest(), map[kadm.TopicID]*string{}
	for name, id := range ids {
		t := kmsg.NewDeleteTopicsRequestTopic()
		if t.TopicID = id; id == (kadm.TopicID{}) {
			t.Topic, req.TopicNames = &name, append(req.TopicNames, name)
		}
		req.Topics, names[id] = append(req.Topics, t), &name
	}
	resp, err := req.RequestWith(ctx, k.Client)
	if err == nil && len(resp.Topics) != len(ids) {
		err = errors.New("the DeleteTopics response omits a topic")
	}
	if err != nil {
		return fmt.Errorf("cannot delete internal topics: %w", err)
	}
	for _, t := range resp.Topics {
		err := kerr.ErrorForCode(t.ErrorCode)
		if err != nil && !errors.Is(err, kerr.UnknownTopicID) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("cannot delete internal topic %s: %w", *cmp.Or(t.Topic, names[t.TopicID], new("of unknown name")), err)
		}
	}
	return k.awaitDeleted(ctx, ids)
}

// awaitDeleted asks every broker, because a group coordinator discards the offsets of a topic when it learns of the deletion. That
// must not happen after offsets were committed for the new topic.
func (k *Manager) awaitDeleted(ctx context.Context, ids map[string]kadm.TopicID) error {
	ctx, cancel := context.WithTimeout(ctx, deletionTimeout)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	for name := range ids {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = &name
		req.Topics = append(req.Topics, t)
	}
	listed := func(t kmsg.MetadataResponseTopic) bool {
		return t.ErrorCode != kerr.UnknownTopicOrPartition.Code && t.Topic != nil && !client.Recreated(ids[*t.Topic], t.TopicID)
	}
	for _, b := range k.Client.DiscoveredBrokers() {
		for {
			resp, err := b.Request(ctx, req)
			// An unavailable broker catches up on metadata before it serves requests again.
			if ctx.Err() == nil && (err != nil || !slices.ContainsFunc(resp.(*kmsg.MetadataResponse).Topics, listed)) {
				break
			}
			if err := sleep.For(ctx, 20*time.Millisecond); err != nil {
				return fmt.Errorf("a broker still lists internal topics that were deleted: %w", err)
			}
		}
	}
	return nil
}
