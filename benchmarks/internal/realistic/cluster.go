package realistic

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/embedded"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/measure"
	"github.com/weirstream/weir/stream"
)

// A cluster is what a run needs of its brokers.
type cluster struct {
	addrs  []string
	client []kgo.Opt // for the benchmark's own clients
	close  func()

	// Only real brokers that the benchmark has launched are measured.
	pids     []int
	requests func() (map[string]int64, error)
}

func (c cluster) isMeasured() bool { return c.requests != nil }

func (c cluster) newAdmin() (*kadm.Client, error) {
	return kadm.NewOptClient(append(slices.Clip(c.client), kgo.SeedBrokers(c.addrs...), kgo.MetadataMinAge(100*time.Millisecond))...)
}

// launchCluster starts real brokers, and warms them up.
func (b *bench) launchCluster(ctx context.Context) error {
	if missing := kafkatest.Missing(); missing != "" {
		return errors.New(missing)
	}
	var err error
	if b.kafkaStreams, err = buildJava(ctx); err != nil { // it also has the program that counts requests
		return err
	}
	fmt.Fprintln(os.Stderr, "starting and warming up Kafka")
	launched, err := launchBrokers(b.nodes, b.kafka, b.kafkaStreams.Java)
	if err != nil {
		return err
	}
	if err := b.connect(launched.cluster()); err != nil {
		return err
	}
	if err := measure.CreateTopic(ctx, b.admin, warmUpLoad, partitions); err != nil {
		return err
	}
	return measure.WarmUp(ctx, b.cluster.addrs, warmUpLoad, b.brokerWarmUp)
}

// embedCluster starts a broker in this process, which keeps its topics in memory.
func (b *bench) embedCluster(context.Context) error {
	broker, err := embedded.Start()
	if err != nil {
		return err
	}
	return b.connect(cluster{addrs: broker.ListenAddrs(), close: broker.Close})
}

// usersCluster connects to existing brokers, with the security settings that the jobs get too.
func (b *bench) usersCluster(ctx context.Context) error {
	cfg, err := stream.FromEnv()
	if err != nil {
		return err
	}
	if err := b.connect(cluster{addrs: b.usersBrokers, client: cfg.Client, close: func() {}}); err != nil {
		return err
	}
	if _, err := b.admin.BrokerMetadata(ctx); err != nil {
		return fmt.Errorf("cannot reach the brokers: %w; check -brokers, and the WEIR_TLS and WEIR_SASL variables", err)
	}
	return nil
}

func (b *bench) connect(c cluster) (err error) {
	b.cluster = c
	b.admin, err = c.newAdmin()
	return err
}
