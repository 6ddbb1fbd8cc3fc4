package ingestion

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The test has its own broker, because the default retention of the shared one is unlimited.
func TestJobAndIngestRemoveTheDefaultRetentionOfDeadLetters(t *testing.T) {
	t.Parallel()
	const week, day = "604800000", "86400000"
	addrs := kafkatest.Start(t, kafkatest.Set("log.retention.ms="+week)).Addrs()
	for _, topic := range []string{out, "results", "of-job", "of-ingest"} {
		kafkatest.CreateTopic(t, addrs, topic, 1, nil)
	}
	kafkatest.CreateTopic(t, addrs, "chosen", 1, map[string]string{"retention.ms": day})

	cfg, s := config(addrs), &server{size: 1}
	for _, topic := range []string{"of-ingest", "chosen"} {
		cfg.OnError = stream.DeadLetter(topic)
		drain(t, cfg, s.put(stream.Rejected(&kgo.Record{Topic: out}, errors.New("no JSON"))))
	}
	top := stream.New("job")
	top.Stream(stream.NewTopic(out, serde.String, serde.String)).To(stream.NewTopic("results", serde.String, serde.String))
	job, err := top.Build(stream.Config{Brokers: addrs, StateDir: t.TempDir(), OnError: stream.DeadLetter("of-job")})
	require.NoError(t, err)
	require.NoError(t, job.RunUntilEnd(t.Context()))

	kafkatest.AwaitChangesApplied(t, addrs)
	retentions := map[string]string{}
	described, err := kadm.NewClient(kafkatest.NewClient(t, addrs)).DescribeTopicConfigs(t.Context(), out, "of-job", "of-ingest", "chosen")
	require.NoError(t, err)
	for _, topic := range described {
		for _, c := range topic.Configs {
			if c.Key == "retention.ms" {
				retentions[topic.Name] = c.MaybeValue()
			}
		}
	}
	require.Equal(t, map[string]string{out: week, "of-job": "-1", "of-ingest": "-1", "chosen": day}, retentions)
}

func TestDeadLetterRetentionThatIngestCannotChangeRefusesOnlyAFirstStart(t *testing.T) {
	t.Parallel()
	c := kafkatest.Fake(t, kfake.SeedTopics(1, out, "failed", "added"))
	var isAdministrator atomic.Bool
	c.ControlKey(int16(kmsg.IncrementalAlterConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
		resp.Resources = []kmsg.IncrementalAlterConfigsResponseResource{{ErrorCode: kerr.TopicAuthorizationFailed.Code}}
		return resp, nil, !isAdministrator.Load()
	})
	cfg, s := config(c.ListenAddrs()), (&server{size: 1}).add(1)
	cfg.OnError = stream.DeadLetter("failed")
	require.ErrorContains(t, start(t, cfg, &source{t: t, server: s}).run.Wait(), "--alter --topic failed --add-config retention.ms=-1")
	require.Empty(t, committed(t, cfg, out))

	isAdministrator.Store(true)
	kafkatest.SetTopicConfigs(t, cfg.Brokers, "failed", map[string]string{"retention.ms": "-1"})
	isAdministrator.Store(false)
	drain(t, cfg, s)

	cfg.OnError = stream.DeadLetter("added")
	drain(t, cfg, s.add(1))
	require.Equal(t, indexes(2), keys(committed(t, cfg, out)), "a deployed copy keeps running")
}
