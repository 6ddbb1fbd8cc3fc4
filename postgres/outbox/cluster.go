package outbox

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/stream"
)

// cluster is a session's access to Kafka.
type cluster struct {
	cfg    stream.Config
	warn   func(message string, args ...any)
	client *kgo.Client // for everything but producing and fetching
	admin  *kadm.Client

	userLimit func(topic string) int32 // the batch size limit in Config.Client, or noLimit
	limits    sync.Map                 // max.message.bytes as int32 by topic, or 0 if it cannot be read; read by producers
}

const (
	brokerTimeout = time.Minute
	metadataAge   = 100 * time.Millisecond // lets the relay find a topic soon after creating it

	// franz-go's bounds and default for the size of a record batch.
	minBatchBytes, noLimit, defaultBatchBytes = 512, 1 << 30, 1_000_012
)

func connect(cfg stream.Config, warn func(string, ...any)) (*cluster, error) {
	cl, err := kgo.NewClient(clientOptions(cfg, kgo.MetadataMinAge(metadataAge))...)
	if err != nil {
		return nil, err
	}
	c := &cluster{cfg: cfg, warn: warn, client: cl, admin: kadm.NewClient(cl)}
	c.userLimit = cl.OptValue(kgo.ProducerBatchMaxBytesFn).(func(string) int32)
	return c, nil
}

func (c *cluster) close() { c.client.Close() }

// clientOptions returns the options of all of the relay's clients. Config.Client overrides the defaults.
func clientOptions(cfg stream.Config, defaults ...kgo.Opt) []kgo.Opt {
	unlimited := func(topic string) int32 {
		if topic == "" { // franz-go validates this value against the request size limit
			return minBatchBytes
		}
		return noLimit
	}
	return slices.Concat([]kgo.Opt{
		kgo.ProducerBatchCompression(kgo.Lz4Compression(), kgo.NoCompression()), kgo.ProducerBatchMaxBytesFn(unlimited),
	}, defaults, cfg.Client, []kgo.Opt{kgo.SeedBrokers(cfg.Brokers...)})
}

// checkClientOptions returns an error if no client can be created from cfg.
func checkClientOptions(cfg stream.Config) error {
	if len(cfg.Brokers) == 0 {
		return errors.New("no brokers: set Config.Brokers")
	}
	if i := slices.Index(cfg.Client, nil); i >= 0 {
		return fmt.Errorf("Config.Client[%d] is nil", i)
	}
	if err := kgo.ValidateOpts(clientOptions(cfg)...); err != nil {
		return fmt.Errorf("invalid Config.Brokers or Config.Client: %w", err)
	}
	return nil
}

// reach returns nil if a broker responds. Its error explains missing TLS or SASL settings.
func (c *cluster) reach(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	if err := client.Reach(ctx, c.client); err != nil {
		return fmt.Errorf("cannot connect to brokers %v: %w", c.cfg.Brokers, err)
	}
	return nil
}

// batchLimit returns the largest record batch that may be sent to a topic.
func (c *cluster) batchLimit(topic string) int32 {
	limit := c.userLimit(topic)
	if known, ok := c.limits.Load(topic); ok && known.(int32) > 0 {
		return min(limit, max(known.(int32), minBatchBytes))
	}
	if limit == noLimit {
		return defaultBatchBytes
	}
	return limit
}

// loadLimits reads max.message.bytes of the batch's topics, once per session.
func (c *cluster) loadLimits(ctx context.Context, b batch) error {
	for i := range b.events {
		topic := b.events[i].Topic
		if i > 0 && topic == b.events[i-1].Topic {
			continue
		}
		if _, ok := c.limits.Load(topic); ok {
			continue
		}
		configs, err := c.topicConfig(ctx, topic)
		switch {
		case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.InvalidTopicException):
			// Producing reports this with the event.
		case err != nil && (ctx.Err() != nil || isTransient(err)):
			return fmt.Errorf("read the configuration of topic %s: %w", topic, err)
		case err != nil:
			c.warn("cannot read max.message.bytes of an event topic; if it is not Kafka's default, grant DescribeConfigs or "+
				"set the client's batch size limit to it", "topic", topic, "assumed_bytes", c.batchLimit(topic), "error", err)
		}
		limit, _ := strconv.ParseInt(configs["max.message.bytes"], 10, 32)
		c.limits.Store(topic, int32(limit))
	}
	return nil
}

func isTransient(err error) bool {
	var network net.Error
	return kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) || errors.As(err, &network)
}

// topicConfig returns the configs of a topic. Brokers may deny this request or not support it.
func (c *cluster) topicConfig(ctx context.Context, topic string) (map[string]string, error) {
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
