package client

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// When a new topic's metadata arrives after the join, franz-go reports its partitions as assigned again. They must keep
// being fetched.
func TestLateTopicMetadataDoesNotPausePartitions(t *testing.T) {
	cluster := kafkatest.Fake(t)
	addrs := cluster.ListenAddrs()
	for _, topic := range []string{"in", "out"} {
		kafkatest.CreateTopic(t, addrs, topic, 1, nil)
	}
	assigned := make(chan map[string][]int32, 10)
	c := connect(t, addrs, kadm.NewClient(kafkatest.NewClient(t, addrs)), func(added map[string][]int32) { assigned <- added }, "in", "late")
	both := map[string][]int32{"in": {0}, "late": {0}}
	require.Equal(t, both, <-assigned)
	require.NoError(t, c.AwaitAssigned(t.Context(), both))
	c.Resume(map[string]map[int32]kgo.EpochOffset{"in": {0: {Epoch: -1}}, "late": {0: {Epoch: -1}}})

	kafkatest.CreateTopic(t, addrs, "late", 1, nil)
	kafkatest.Eventually(t, time.Minute, func() error {
		_ = poll(t, c)
		select {
		case again := <-assigned:
			require.Equal(t, map[string][]int32{"late": {0}}, again)
			return nil
		default:
			return errors.New("the client has no metadata for the topic yet")
		}
	})
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "late", Value: []byte("value")})
	kafkatest.Eventually(t, 10*time.Second, func() error { return poll(t, c) })
}

// franz-go validates the epoch of a seek that precedes the OffsetFetch response, and retries forever if it cannot.
func TestResumeOnBrokersWithoutOffsetForLeaderEpoch(t *testing.T) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.OffsetForLeaderEpoch), -1)
	cluster := kafkatest.Fake(t, kfake.MaxVersions(versions), kfake.SeedTopics(1, "in", "out"))
	addrs, resumed := cluster.ListenAddrs(), make(chan struct{})
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "in"}, &kgo.Record{Topic: "in"})
	cluster.ControlKey(int16(kmsg.OffsetFetch), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.SleepControl(func() { <-resumed })
		return nil, nil, false
	})
	// InitProducerId shares a connection with OffsetFetch, and would wait behind it whenever the join is faster.
	c := connectWith(t, addrs, kadm.NewClient(kafkatest.NewClient(t, addrs)), func(cfg *Config) { cfg.Transactional = false }, "in")
	require.NoError(t, c.AwaitAssigned(t.Context(), map[string][]int32{"in": {0}}))
	c.Resume(map[string]map[int32]kgo.EpochOffset{"in": {0: {Epoch: 0, Offset: 1}}})
	close(resumed)
	kafkatest.Eventually(t, 20*time.Second, func() error { return poll(t, c) })
}

// poll returns an error if there is nothing to read.
func poll(t *testing.T, c *Client) error {
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	defer c.AllowRebalance()
	if c.Poll(ctx, 10).NumRecords() == 0 {
		return errors.New("nothing is read")
	}
	return nil
}

// A broker may not know a new topic's ID yet. With OffsetFetch by ID, franz-go would give up and never consume the
// partition.
func TestUnknownTopicIDDoesNotBlockFetching(t *testing.T) {
	cluster := kafkatest.Fake(t)
	addrs := cluster.ListenAddrs()
	kafkatest.CreateTopic(t, addrs, "in", 1, nil)
	kafkatest.CreateTopic(t, addrs, "out", 1, nil)
	kafkatest.Produce(t, addrs, &kgo.Record{Topic: "in", Value: []byte("value")})
	cluster.ControlKey(int16(kmsg.OffsetFetch), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		const byID = 10
		req := r.(*kmsg.OffsetFetchRequest)
		if req.Version < byID {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
		p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
		p.ErrorCode = kerr.UnknownTopicID.Code
		topic := kmsg.NewOffsetFetchResponseGroupTopic()
		topic.TopicID, topic.Partitions = req.Groups[0].Topics[0].TopicID, append(topic.Partitions, p)
		group := kmsg.NewOffsetFetchResponseGroup()
		group.Group, group.Topics = req.Groups[0].Group, append(group.Topics, topic)
		resp.Groups = append(resp.Groups, group)
		return resp, nil, true
	})
	c := connect(t, addrs, kadm.NewClient(kafkatest.NewClient(t, addrs)), func(map[string][]int32) {}, "in")
	require.NoError(t, c.AwaitAssigned(t.Context(), map[string][]int32{"in": {0}}))
	c.Resume(map[string]map[int32]kgo.EpochOffset{"in": {0: {Epoch: -1}}})
	kafkatest.Eventually(t, 20*time.Second, func() error { return poll(t, c) })
}

// The newest OffsetFetch version is used if the brokers no longer support version 6.
func TestVersionOfOffsetFetch(t *testing.T) {
	for oldest, want := range map[int16]int16{1: 6, 6: 6, 7: offsetFetchOf(t, kversion.Stable())} {
		brokers := Capabilities{allowed: kversion.Stable(), brokers: map[kmsg.Key]kmsg.ApiVersionsResponseApiKey{
			kmsg.OffsetFetch: {MinVersion: oldest},
		}}
		require.Equal(t, want, offsetFetchOf(t, brokers.workerVersions(TxnV2)), oldest)
	}
}

func offsetFetchOf(t *testing.T, v *kversion.Versions) int16 {
	most, ok := v.LookupMaxKeyVersion(int16(kmsg.OffsetFetch))
	require.True(t, ok)
	return most
}
