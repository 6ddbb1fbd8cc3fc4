package ingest

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
)

// Cluster is a session's access to Kafka. It belongs to the session's goroutine, except where noted.
type Cluster struct {
	cfg    *Config
	warn   func(message string, args ...any)
	client *kgo.Client // for everything but transactions and fetching
	admin  *kadm.Client

	userLimit       func(topic string) int32 // the batch size limit in Config.Client, or noLimit
	destinations    sync.Map                 // *flow.Topic by name, for topics that exist; also read by producers
	partitionCounts map[string]int32         // by topic, for those whose records have chosen partitions
	awaited         map[string]bool          // missing topics that were given time to appear
	kept            map[string]bool          // topics for which keepRows has done what it can
}

// Connect returns a Cluster once a broker responds. Its error explains missing TLS or SASL settings.
func Connect(ctx context.Context, cfg *Config, warn func(message string, args ...any)) (*Cluster, error) {
	cl, err := client.NewKgo(append(cfg.clientOptions(), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	if err := client.Reach(ctx, cl); err != nil {
		cl.Close()
		return nil, fmt.Errorf("cannot connect to brokers %v: %w", cfg.Brokers, err)
	}
	c := &Cluster{cfg: cfg, warn: warn, client: cl, admin: kadm.NewClient(cl),
		awaited: map[string]bool{}, kept: map[string]bool{}, partitionCounts: map[string]int32{}}
	c.userLimit = cl.OptValue(kgo.ProducerBatchMaxBytesFn).(func(string) int32)
	return c, nil
}

// Close closes the connections, but not the producers.
func (c *Cluster) Close() { c.client.Close() }

// topicConfig returns the configs of a topic. Brokers may deny this request or not support it.
func (c *Cluster) topicConfig(ctx context.Context, topic string) (map[string]string, error) {
	described, err := c.admin.DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return nil, err
	}
	configs := map[string]string{}
	for _, r := range described {
		if r.Err != nil {
			return nil, client.WithMessage(r.Err, r.ErrMessage)
		}
		for _, kv := range r.Configs {
			configs[kv.Key] = kv.MaybeValue()
		}
	}
	return configs, nil
}
