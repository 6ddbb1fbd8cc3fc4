package kafkatest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/embedded"
)

// helperTimeout is how long a helper tries before it fails its test: enough for a broker to come back after a crash on
// a loaded machine.
const helperTimeout = 3 * time.Minute

// Fake starts an embedded cluster, by default of one node, for the duration of the test. It supports groups,
// transactions and fault injection, but has no disk or replication.
func Fake(t testing.TB, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	cluster, err := embedded.Start(append(networkOf(t), opts...)...)
	if err != nil {
		t.Fatalf("start an embedded broker: %v", err)
	}
	t.Cleanup(cluster.Close)
	return cluster
}

// NewClient returns a client that is closed when the test ends. It discovers new topics within 100 ms instead of the
// default 5 s.
func NewClient(t testing.TB, addrs []string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	all := append([]kgo.Opt{kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(100 * time.Millisecond)}, opts...)
	if _, ok := simulatedTests.Load(t); ok {
		all = append(all, kgo.Dialer(Dial))
	}
	client, err := kgo.NewClient(all...)
	if err != nil {
		t.Fatalf("create a Kafka client: %v", err)
	}
	t.Cleanup(client.Close)
	return client
}

// CreateTopic creates a topic with the default replication factor and waits until every partition has a leader. configs
// may be nil.
func CreateTopic(t testing.TB, addrs []string, name string, partitions int32, configs map[string]string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), helperTimeout)
	defer cancel()
	admin := kadm.NewClient(NewClient(t, addrs))
	defer admin.Close()
	values := make(map[string]*string, len(configs))
	for key, value := range configs {
		values[key] = &value
	}
	created, err := admin.CreateTopic(ctx, partitions, -1, values, name)
	if err != nil {
		t.Fatalf("create topic %s: %v", name, err)
	}
	Eventually(t, helperTimeout, func() error {
		found, err := leaders(ctx, admin, name)
		if none := (kadm.TopicID{}); err == nil && found.ID != created.ID && found.ID != none && created.ID != none {
			return fmt.Errorf("the broker still lists a deleted topic %s", name)
		}
		return err
	})
}

// leaders returns the topic's metadata, or an error if the topic or any partition leader is unknown.
func leaders(ctx context.Context, admin *kadm.Client, topic string) (kadm.TopicDetail, error) {
	topics, err := admin.ListTopics(ctx, topic)
	if err != nil {
		return kadm.TopicDetail{}, err
	}
	detail := topics[topic]
	if detail.Err != nil {
		return kadm.TopicDetail{}, detail.Err
	}
	for _, p := range detail.Partitions {
		if p.Err != nil || p.Leader < 0 {
			return kadm.TopicDetail{}, fmt.Errorf("partition %d of %s has no leader: %v", p.Partition, topic, p.Err)
		}
	}
	return detail, nil
}

// Produce writes records in order, without a transaction, and waits for acknowledgement. It honors each record's
// Partition and Timestamp; a zero timestamp becomes the current time.
func Produce(t testing.TB, addrs []string, records ...*kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), helperTimeout)
	defer cancel()
	// Scheduling would otherwise decide whether short records form a batch that is too large for a test's small memory limit.
	client := NewClient(t, addrs, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(10_000))
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatalf("produce %d records: %v", len(records), err)
	}
	client.Close()
}

// CommittedOffsets returns a group's committed offsets and metadata, after waiting for pending transactional commits.
// The result is empty if the group does not exist.
func CommittedOffsets(t testing.TB, addrs []string, group string) kadm.Offsets {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), helperTimeout)
	defer cancel()
	admin := kadm.NewClient(NewClient(t, addrs))
	defer admin.Close()
	var offsets kadm.Offsets
	Eventually(t, helperTimeout, func() error {
		fetched, err := admin.FetchOffsets(kadm.RequireStable(ctx), group)
		if err == nil {
			err = fetched.Error()
		}
		if errors.Is(err, kerr.GroupIDNotFound) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("committed offsets of group %s: %w", group, err)
		}
		offsets = fetched.Offsets()
		return nil
	})
	return offsets
}
