package topics_test

import (
	"errors"
	"log/slog"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// A command in a message extends to the end of its line or log attribute.
var advisedCommand = regexp.MustCompile(`kafka-(topics|configs)\.sh [^"\n]*`)

// follow runs the commands in a message with run, and returns their number. A shell splits them into words.
func (f *fixture) follow(message string, run func(f *fixture, args []string)) int {
	commands := advisedCommand.FindAllString(message, -1)
	for _, command := range commands {
		words, err := exec.Command("sh", "-c", `BROKERS=$0; printf '%s\n' `+command, f.addrs[0]).Output()
		require.NoError(f.t, err, command)
		run(f, strings.Split(strings.TrimSpace(string(words)), "\n"))
	}
	return len(commands)
}

// withAdminClient does what Kafka's tools do with the arguments.
func withAdminClient(f *fixture, args []string) {
	value := func(flag string) string { return args[slices.Index(args, flag)+1] }
	partitions, _ := strconv.Atoi(value("--partitions"))
	switch {
	case slices.Contains(args, "--create"):
		configs := map[string]string{}
		for i, arg := range args {
			if arg == "--config" {
				key, v, _ := strings.Cut(args[i+1], "=")
				configs[key] = v
			}
		}
		kafkatest.CreateTopic(f.t, f.addrs, value("--topic"), int32(partitions), configs)
	case slices.Contains(args, "--partitions"):
		resp, err := f.admin.UpdatePartitions(f.t.Context(), partitions, value("--topic"))
		require.NoError(f.t, errors.Join(err, resp.Error()))
	default:
		var changes []kadm.AlterConfig
		for _, pair := range regexp.MustCompile(`([\w.]+)=(?:\[(.*?)\]|([^,]*))`).FindAllStringSubmatch(value("--add-config"), -1) {
			changes = append(changes, kadm.AlterConfig{Name: pair[1], Value: new(pair[2] + pair[3])})
		}
		alter(f.t, f.admin, value("--topic"), changes)
	}
}

func TestAdviceIsAccepted(t *testing.T) {
	checkAdvice(t, kafkatest.Fake(t).ListenAddrs(), withAdminClient)
}

func TestAdviceCreatesDurableTopics(t *testing.T) {
	for _, test := range []struct {
		brokers     int
		replication int16
		want        []string
	}{
		{1, -1, nil},
		{3, -1, []string{"--replication-factor 3", "--config min.insync.replicas=2"}},
		{3, 2, []string{"--replication-factor 2"}},
	} {
		c := kafkatest.Fake(t, kfake.NumBrokers(test.brokers), kfake.SeedTopics(1, "in", "out"))
		c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.CreateTopics}, Err: kerr.TopicAuthorizationFailed, Count: -1})
		top := stream.New("app")
		top.Stream(stream.NewTopic("in", serde.String, serde.String)).GroupByKey().Count("all").Updates().
			To(stream.NewTopic("out", serde.String, serde.Int64))
		k := newManager(t, c.ListenAddrs(), top, slog.DiscardHandler)
		k.Replication = test.replication
		_, err := k.Prepare(t.Context())
		require.Error(t, err)
		commands := advisedCommand.FindAllString(err.Error(), -1)
		require.NotEmpty(t, commands, err)
		for _, command := range commands {
			require.Equal(t, test.want, regexp.MustCompile(`--replication-factor \d+|--config min.insync\S+`).FindAllString(command, -1))
		}
	}
}

func TestAdviceToAddPartitionsIsAccepted(t *testing.T) {
	cluster := kafkatest.Fake(t)
	f := newFixture(t, cluster.ListenAddrs(), "app")
	kafkatest.CreateTopic(t, f.addrs, f.database, 1, map[string]string{"retention.ms": "-1"})
	cluster.ControlKey(kmsg.CreatePartitions.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) { // only the first
		resp := req.ResponseKind().(*kmsg.CreatePartitionsResponse)
		resp.Topics = []kmsg.CreatePartitionsResponseTopic{
			{Topic: f.database, ErrorCode: kerr.PolicyViolation.Code, ErrorMessage: new("partition quota reached")}}
		return resp, nil, true
	})
	err := f.prepare(kafka, nil)
	require.ErrorContains(t, err, "POLICY_VIOLATION: partition quota reached")
	require.Equal(t, 1, f.follow(err.Error(), withAdminClient))
	require.Empty(t, summary(t, f.manager(kafka, nil)))
}

// Kafka has other defaults than the embedded broker, such as a limit for future timestamps.
func TestAdviceIsAcceptedOnKafka(t *testing.T) {
	broker := kafkatest.Shared(t)
	run := withAdminClient
	if tier.Thorough() { // a JVM for each command
		run = func(f *fixture, args []string) {
			output, err := broker.Tool(args...)
			require.NoError(f.t, err, output)
		}
	}
	checkAdvice(t, broker.Addrs(), run)
}

// checkAdvice follows the messages about every kind of internal topic, and requires that the application then starts.
func checkAdvice(t *testing.T, addrs []string, run func(*fixture, []string)) {
	always := func(map[string]string) bool { return true }
	// Brokers apply changes asynchronously.
	accepted := func(f *fixture, check func() error) { kafkatest.Eventually(f.t, time.Minute, check) }
	for name, code := range map[string]*kerr.Error{"denied": kerr.TopicAuthorizationFailed, "policy": kerr.PolicyViolation} {
		t.Run(name, func(t *testing.T) {
			f, strict := newFixture(t, addrs, "advice-"+name), rejecting(code, always)
			err := f.prepare(strict, nil)
			require.ErrorIs(t, err, code)
			require.Equal(t, len(f.internal())+1, f.follow(err.Error()+"\n"+f.log.String(), run), "with the topic for late records")
			accepted(f, func() error { return f.prepare(strict, nil) })
			require.NotContains(t, f.log.String(), "inventory")
			if code != kerr.PolicyViolation { // otherwise the advice has only the required configs
				require.Empty(t, f.log.String())
			}
		})
	}
	t.Run("configs", func(t *testing.T) {
		f := newFixture(t, addrs, "advice-configs")
		for _, topic := range f.internal() {
			configs := map[string]string{"retention.ms": "604800000", "retention.bytes": "1000000", "delete.retention.ms": "10"}
			if topic == f.records {
				configs["cleanup.policy"], configs["message.timestamp.type"] = "compact", "LogAppendTime"
				configs["message.timestamp.before.max.ms"] = "9"
			}
			kafkatest.CreateTopic(t, addrs, topic, 2, configs)
		}
		err := f.prepare(kafka, nil)
		require.Error(t, err)
		require.Positive(t, f.follow(err.Error(), run))
		accepted(f, func() error { return f.prepare(kafka, nil) })
	})
	t.Run("inventory", func(t *testing.T) { // as the warning and state-format.md put it in words
		f := newFixture(t, addrs, "advice-inventory")
		kafkatest.CreateTopic(t, addrs, f.inventory, 1, map[string]string{"cleanup.policy": "compact"})
		require.NoError(t, f.prepare(kafka, nil))
		require.Empty(t, f.log.String())
	})
}
