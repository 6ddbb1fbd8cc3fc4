package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/bridge/kafka"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

const (
	timeout = 3 * time.Minute
	topic   = "orders" // in both clusters
)

// A site is a cluster with the topic.
type site struct {
	t *testing.T
	kafka.Cluster
	fake   *kfake.Cluster // nil for a real broker
	client *kgo.Client
	admin  *kadm.Client
}

func newSite(t *testing.T, partitions int32, configs map[string]string) *site {
	fake := kafkatest.Fake(t)
	s := siteAt(t, fake.ListenAddrs(), partitions, configs)
	s.fake = fake
	return s
}

func siteAt(t *testing.T, brokers []string, partitions int32, configs map[string]string) *site {
	kafkatest.CreateTopic(t, brokers, topic, partitions, configs)
	s := &site{t: t, Cluster: kafka.Cluster{Brokers: brokers}}
	s.connect()
	return s
}

// connect replaces the client, which cannot follow a topic that is recreated or truncated.
func (s *site) connect() {
	s.client = kafkatest.NewClient(s.t, s.Brokers, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	s.admin = kadm.NewClient(s.client)
}

// put writes each value in a batch of its own.
func (s *site) put(partition int32, values ...string) {
	for _, value := range values {
		require.NoError(s.t, s.client.ProduceSync(s.t.Context(), &kgo.Record{Partition: partition, Value: []byte(value)}).FirstErr())
	}
}

func (s *site) grow(partitions int) {
	grown, err := s.admin.UpdatePartitions(s.t.Context(), partitions, topic)
	require.NoError(s.t, errors.Join(err, grown.Error()))
	s.connect()
}

func (s *site) deleteBefore(partition int32, offset int64) {
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, partition, offset, -1)
	deleted, err := s.admin.DeleteRecords(s.t.Context(), offsets)
	require.NoError(s.t, errors.Join(err, deleted.Error()))
}

func (s *site) records() [][]*kgo.Record {
	return kafkatest.ReadAll(s.t, s.Brokers, topic, kgo.ReadCommitted())
}

// await waits until the values of each partition, joined, are as given.
func (s *site) await(want ...string) {
	s.t.Helper()
	kafkatest.Eventually(s.t, timeout, func() error {
		var got []string
		for _, records := range s.records() {
			values := ""
			for _, r := range records {
				values += string(r.Value)
			}
			got = append(got, values)
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("the partitions have %q, not %q", got, want)
		}
		return nil
	})
}

func (s *site) config(id string) stream.Config {
	return stream.Config{Brokers: s.Brokers, ID: id, Logger: slog.New(slog.NewTextHandler(s.t.Output(), nil))}
}

// ingest copies the topic of other to s.
func (s *site) ingest(id string, other *site, opts ...kafka.FromOption) *apptest.Run {
	return apptest.Start(s.t, func(ctx context.Context) error {
		return stream.Ingest(ctx, s.config(id), kafka.From(other.Cluster, topic, topic, opts...))
	})
}

// varied returns records whose every part must carry over.
func varied() []*kgo.Record {
	at := time.Now().Add(-time.Hour).Truncate(time.Millisecond)
	headers := []kgo.RecordHeader{
		{Key: "Traceparent", Value: []byte{0, 0xff}}, {Key: "twice", Value: []byte("1")}, {Key: "null"}, {Key: "twice", Value: []byte{}},
		{Key: "event-id", Value: []byte("e1")},
	}
	return []*kgo.Record{
		{Key: []byte{0xff, 0}, Value: []byte{0}, Timestamp: at, Headers: headers},
		{Key: []byte("tombstone"), Timestamp: at.Add(-time.Minute), Headers: headers},
		{Value: []byte{}, Timestamp: time.UnixMilli(0), Headers: headers},
	}
}

func content(records []*kgo.Record) (all []string) {
	for _, r := range records {
		all = append(all, fmt.Sprintf("%#v %#v %d %#v", r.Key, r.Value, r.Timestamp.UnixMilli(), r.Headers))
	}
	return all
}
