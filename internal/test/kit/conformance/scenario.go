package conformance

import (
	"context"
	"crypto/rand"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

const (
	partitions    = 3
	valueBytes    = 100
	eventIDHeader = "event-id"
)

// A suite is what the subtests of one bridge share.
type suite struct {
	test     string // the name of the test that children run
	messages int    // in the fault scenario
	brokers  []string
	kafka    *kafkatest.Broker // nil with the embedded broker
}

func newSuite(t *testing.T) *suite {
	tier.Integration(t, "kills and suspends processes")
	s := &suite{test: t.Name(), messages: 400}
	if tier.Thorough() {
		s.kafka = kafkatest.Start(t, kafkatest.Set("group.min.session.timeout.ms=1000"))
		s.messages, s.brokers = 100_000, s.kafka.Addrs()
	} else {
		s.brokers = kafkatest.Fake(t, kfake.GroupMinSessionTimeout(time.Second)).ListenAddrs()
	}
	if text := os.Getenv("WEIR_CONFORMANCE_MESSAGES"); text != "" {
		var err error
		s.messages, err = strconv.Atoi(text)
		require.NoError(t, err, "WEIR_CONFORMANCE_MESSAGES")
	}
	return s
}

// A scenario is one subtest: a topic, a queue, and the bridge between them in either direction.
type scenario struct {
	*suite
	t      *testing.T
	topic  string
	server Server
	write  func(context.Context, []Message) error   // to the bridge's input
	read   func(context.Context) ([]Message, error) // from its output
	ledger ledger
	bridge *process // the instance that must make progress
}

func (s *suite) newScenario(t *testing.T, g Guarantee, topicConfig map[string]string) *scenario {
	topic := "conformance-" + strings.ToLower(rand.Text()[:10])
	kafkatest.CreateTopic(t, s.brokers, topic, partitions, topicConfig)
	kafkatest.CreateTopic(t, s.brokers, deadLetterTopic(topic), 1, nil)
	return &scenario{suite: s, t: t, topic: topic, ledger: ledger{Guarantee: g, latest: map[string]int{}}}
}

// start starts an instance, which becomes s.bridge.
func (s *scenario) start(cfg childConfig) {
	cfg.Brokers, cfg.Topic, cfg.Address = s.brokers, s.topic, s.server.Address()
	if cfg.Instance == "" {
		cfg.Instance = "first"
	}
	s.bridge = startProcess(s.t, s.test, cfg)
}

// startAndWait starts an instance, and waits until messages flow.
func (s *scenario) startAndWait(cfg childConfig) {
	s.start(cfg)
	s.publish(1)
	s.awaitAll()
}

// publish writes n new messages to the bridge's input.
func (s *scenario) publish(n int) {
	for ; n > 0; n -= 1000 {
		s.mustWrite(s.ledger.generate(min(n, 1000), valueBytes))
	}
}

func (s *scenario) mustWrite(messages []Message) {
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	require.NoError(s.t, s.write(ctx, messages), "write the bridge's input")
}

// awaitAll waits until every message so far has arrived.
func (s *scenario) awaitAll() {
	s.t.Helper()
	s.await(len(s.ledger.sizes))
}

// await checks the bridge's output until count distinct messages have arrived.
func (s *scenario) await(count int) {
	s.t.Helper()
	retry := time.NewTicker(20 * time.Millisecond)
	defer retry.Stop()
	for progressed := time.Now(); s.ledger.count < count; {
		ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
		messages, err := s.read(ctx)
		cancel()
		before := s.ledger.count
		for _, m := range messages {
			require.NoError(s.t, s.ledger.add(m))
		}
		switch {
		case s.ledger.count > before:
			progressed = time.Now()
		case !s.bridge.Alive():
			s.t.Fatalf("instance %s exited (%v); %s", s.bridge.instance, s.bridge.Cmd.ProcessState, s.ledger.missing())
		case time.Since(progressed) > timeout:
			s.t.Fatalf("no progress for %v; %s; the last read error is %v", timeout, s.ledger.missing(), err)
		case len(messages) == 0:
			<-retry.C
		}
	}
}

// finish sends one more message per key, behind any duplicates that are still on their way, and shuts the bridge down.
func (s *scenario) finish() {
	s.t.Helper()
	s.publish(keyCount)
	s.awaitAll()
	s.bridge.stop()
	s.t.Logf("%d messages arrived, none is missing, %d duplicates", s.ledger.count, s.ledger.duplicates)
}

// consumer returns a client that reads the committed records of a topic.
func (s *scenario) consumer(topic string) *kgo.Client {
	return kafkatest.NewClient(s.t, s.brokers,
		kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond))
}

// poll returns the records that arrive within a second.
func poll(ctx context.Context, consumer *kgo.Client) ([]*kgo.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	fetches := consumer.PollFetches(ctx)
	return fetches.Records(), fetches.Err()
}
