package brokers

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/internal/test/kafkatest"
)

// What the brokers will never take is not asked for again and again: Run ends, and says which setting it is and what
// they take.
func TestSettingsThatBrokersRefuse(t *testing.T) {
	b := kafkatest.Start(t, kafkatest.Set("transaction.max.timeout.ms=40000"),
		kafkatest.Set("group.min.session.timeout.ms=7000"), kafkatest.Set("group.max.session.timeout.ms=20000"))
	for _, test := range []struct {
		name string
		set  func(t *testing.T, a *app)
		want []string
	}{
		{"transaction", func(_ *testing.T, a *app) { a.TransactionTimeout = time.Minute },
			[]string{"transaction-timeout (Config.TransactionTimeout) is 1m0s, and the brokers take at most 40s " +
				"(transaction.max.timeout.ms=40000)"}},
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
		}, []string{"group member has members that are no instances of this application", `client "billing" at `, "(Config.ID)"}},
		{"large", func(t *testing.T, _ *app) {
			little := "200"
			resp, err := kadm.NewClient(kafkatest.NewClient(t, b.Addrs())).AlterTopicConfigs(t.Context(),
				[]kadm.AlterConfig{{Op: kadm.SetConfig, Name: "max.message.bytes", Value: &little}}, "__consumer_offsets")
			require.NoError(t, err)
			require.NoError(t, resp[0].Err)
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
			require.NoError(t, ctx.Err(), "it went on")
			for _, want := range test.want {
				require.ErrorContains(t, err, want)
			}
		})
	}
}

// refusing is a cluster that answers one kind of request with an error.
func refusing(t *testing.T, topology string, key kmsg.Key, refuse func(kmsg.Request) kmsg.Response) []string {
	c := kafkatest.Fake(t)
	kafkatest.CreateTopic(t, c.ListenAddrs(), topology+"-in", 1, nil)
	kafkatest.CreateTopic(t, c.ListenAddrs(), topology+"-out", 1, nil)
	c.ControlKey(int16(key), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		return refuse(req), nil, true
	})
	return c.ListenAddrs()
}

// Brokers that take less metadata with an offset than a commit has would refuse every commit.
func TestOffsetMetadataThatBrokersRefuse(t *testing.T) {
	addrs := refusing(t, "copy", kmsg.OffsetCommit, func(req kmsg.Request) kmsg.Response {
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
	require.NoError(t, ctx.Err(), "it went on")
}

// An app without the right to delete records says once which topic grows, and goes on.
func TestRecordsThatMayNotBeDeleted(t *testing.T) {
	addrs := refusing(t, "count", kmsg.DeleteRecords, func(req kmsg.Request) kmsg.Response {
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
	require.Len(t, a.log.with("level=WARN", "topic=counting-by-value-repartition", "right=DELETE"), 1)
}
