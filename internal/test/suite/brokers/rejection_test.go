package brokers

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// A permanently rejected setting is not retried. Run returns an error with the setting and the broker's limit.
func TestRejectedSettingsAreFatal(t *testing.T) {
	b := kafkatest.Start(t, kafkatest.Set("transaction.max.timeout.ms=40000"),
		kafkatest.Set("group.min.session.timeout.ms=7000"), kafkatest.Set("group.max.session.timeout.ms=20000"))
	for _, test := range []struct {
		name string
		set  func(t *testing.T, a *app)
		want []string
	}{
		{"transaction", func(_ *testing.T, a *app) { a.TransactionTimeout = time.Minute },
			[]string{"transaction-timeout (Config.TransactionTimeout) is 1m0s, but the brokers allow at most 40s "}},
		{"session", func(_ *testing.T, a *app) { a.SessionTimeout = 30 * time.Second },
			[]string{"session-timeout (Config.SessionTimeout) is 30s",
				"7s (group.min.session.timeout.ms=7000)", "20s (group.max.session.timeout.ms=20000)"}},
		{"member", func(t *testing.T, _ *app) {
			other := kafkatest.NewClient(t, b.Addrs(), kgo.ClientID("billing"), kgo.ConsumerGroup("member"),
				kgo.SessionTimeout(10*time.Second), kgo.ConsumeTopics("member-in"))
			polled, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			other.PollFetches(polled)
			cancel()
			kafkatest.Eventually(t, time.Minute, func() error {
				groups, err := kadm.NewClient(other).DescribeGroups(t.Context(), "member")
				if err == nil && groups["member"].State != "Stable" {
					err = fmt.Errorf("the group is %s", groups["member"].State)
				}
				return err
			})
		}, []string{"group member has members that are not instances of this application", `client "billing" at `, "(Config.ID)"}},
		{"large", func(t *testing.T, _ *app) {
			kafkatest.SetTopicConfigs(t, b.Addrs(), "__consumer_offsets", map[string]string{"max.message.bytes": "200"})
		}, []string{"max.message.bytes"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			kafkatest.CreateTopic(t, b.Addrs(), test.name+"-in", 1, nil)
			kafkatest.CreateTopic(t, b.Addrs(), test.name+"-out", 1, nil)
			a := newApp(t, b.Addrs(), "")
			test.set(t, a)
			built, err := copying(test.name).Build(a.Config)
			require.NoError(t, err)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err = built.Run(ctx)
			require.NoError(t, ctx.Err(), "the app kept running")
			for _, want := range test.want {
				require.ErrorContains(t, err, want)
			}
		})
	}
}

// rejectingCluster starts a cluster that fails all requests of one type.
func rejectingCluster(t *testing.T, topology string, key kmsg.Key, refuse func(kmsg.Request) kmsg.Response) []string {
	c := kafkatest.Fake(t)
	kafkatest.CreateTopic(t, c.ListenAddrs(), topology+"-in", 1, nil)
	kafkatest.CreateTopic(t, c.ListenAddrs(), topology+"-out", 1, nil)
	c.ControlKey(int16(key), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		return refuse(req), nil, true
	})
	return c.ListenAddrs()
}

// Brokers report group metadata that is too large as UNKNOWN_SERVER_ERROR, so a worker then reads the limit. The error has other
// causes too, and the worker must rejoin whatever becomes of that request.
func TestWorkerRejoinsAfterAnUnexplainedError(t *testing.T) {
	for _, outcome := range []string{"answered", "rejected", "disconnected", "unanswered"} {
		t.Run(outcome, kafkatest.Simulated(func(t *testing.T) {
			c := kafkatest.Fake(t)
			addrs := c.ListenAddrs()
			kafkatest.CreateTopic(t, addrs, "copy-in", 1, nil)
			kafkatest.CreateTopic(t, addrs, "copy-out", 1, nil)
			write(t, addrs, "copy-in", "k=a")
			c.ControlKey(kmsg.JoinGroup.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
				resp := req.ResponseKind().(*kmsg.JoinGroupResponse)
				resp.ErrorCode = kerr.UnknownServerError.Code
				return resp, nil, true
			})
			var asked atomic.Bool
			c.ControlKey(kmsg.DescribeConfigs.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
				c.KeepControl()
				resource := req.(*kmsg.DescribeConfigsRequest).Resources[0]
				if resource.ResourceName != "__consumer_offsets" {
					return nil, nil, false
				}
				asked.Store(true)
				switch outcome {
				case "rejected":
					resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
					resp.Resources = []kmsg.DescribeConfigsResponseResource{{ErrorCode: kerr.TopicAuthorizationFailed.Code,
						ResourceType: resource.ResourceType, ResourceName: resource.ResourceName}}
					return resp, nil, true
				case "disconnected":
					return nil, errors.New("connection closed"), true
				}
				return nil, nil, outcome == "unanswered"
			})
			a := newApp(t, addrs, "")
			hooks.Override(&a.Config, hooks.Replacements{Client: []kgo.Opt{kgo.Dialer(kafkatest.Dial)}})
			a.runUntilEnd(t, copying("copy"))
			require.True(t, asked.Load())
			require.Equal(t, []string{"k=a"}, read(t, addrs, "copy-out"))
		}))
	}
}

// If offset.metadata.max.bytes is too small, no commit can succeed.
func TestOffsetMetadataTooLargeIsFatal(t *testing.T) {
	addrs := rejectingCluster(t, "copy", kmsg.OffsetCommit, func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
		for _, topic := range req.(*kmsg.OffsetCommitRequest).Topics {
			p := kmsg.NewOffsetCommitResponseTopicPartition()
			p.ErrorCode = kerr.OffsetMetadataTooLarge.Code
			resp.Topics = append(resp.Topics, kmsg.OffsetCommitResponseTopic{
				Topic: topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.OffsetCommitResponseTopicPartition{p},
			})
		}
		return resp
	})
	built, err := copying("copy").Build(newApp(t, addrs, "").Config)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.ErrorContains(t, built.Run(ctx), "offset.metadata.max.bytes")
	require.NoError(t, ctx.Err(), "the app kept running")
}

// Without the DELETE ACL, the app warns once that the repartition topic will grow, and continues.
func TestMissingDeleteACLWarnsOnce(t *testing.T) {
	addrs := rejectingCluster(t, "count", kmsg.DeleteRecords, func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.DeleteRecordsResponse)
		for _, topic := range req.(*kmsg.DeleteRecordsRequest).Topics {
			rt := kmsg.NewDeleteRecordsResponseTopic()
			rt.Topic = topic.Topic
			for _, asked := range topic.Partitions {
				p := kmsg.NewDeleteRecordsResponseTopicPartition()
				p.Partition, p.ErrorCode = asked.Partition, kerr.TopicAuthorizationFailed.Code
				rt.Partitions = append(rt.Partitions, p)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		return resp
	})
	a := newApp(t, addrs, t.TempDir())
	hooks.Override(&a.Config, hooks.Replacements{PurgeEvery: time.Millisecond})
	_, stop := a.start(t, counting())
	counted := func(n int) {
		kafkatest.Eventually(t, time.Minute, func() error {
			if got := read(t, addrs, "count-out"); len(got) != n {
				return fmt.Errorf("count-out holds %v", got)
			}
			return nil
		})
	}
	for i, r := range []string{"k=a", "k=b", "k=c", "k=d"} {
		write(t, addrs, "count-in", r)
		counted(i + 1)
	}
	require.NoError(t, stop())
	require.Len(t, a.log.Lines("level=WARN", "topic=counting-by-value-repartition", "right=DELETE"), 1)
}
