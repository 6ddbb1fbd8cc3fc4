package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// Catalog caches topic metadata and configuration. It is filled at startup and fetches other topics on demand. It is
// safe for concurrent use.
type Catalog struct {
	admin *kadm.Client
	limit func(*flow.Topic) // lowers a topic's MaxBytes to what the client may send; see LimitTo

	mu        sync.Mutex
	topics    map[string]*flow.Topic
	ids       map[string]kadm.TopicID
	names     map[kadm.TopicID]string
	configs   map[string]topicConfigs
	leaders   map[int32]bool  // the brokers that have led a partition of these topics
	denied    map[string]bool // keyed by operation and topic; see MarkDenied
	clockSkew int64           // estimated from rejected timestamps, in ms
}

// topicConfigs is the outcome of describing one topic.
type topicConfigs struct {
	values map[string]string // read-only; omits configs without a value
	err    error
}

// NewCatalog returns an empty catalog.
func NewCatalog(admin *kadm.Client) *Catalog {
	return &Catalog{
		admin: admin, topics: map[string]*flow.Topic{}, ids: map[string]kadm.TopicID{}, names: map[kadm.TopicID]string{},
		configs: map[string]topicConfigs{}, leaders: map[int32]bool{}, denied: map[string]bool{}, limit: func(*flow.Topic) {},
	}
}

// Load fetches and caches the metadata and configuration of topics. It skips topics that do not exist. A topic whose
// configuration the brokers do not provide is cached without limits; Configs returns the reason.
func (c *Catalog) Load(ctx context.Context, names ...string) error {
	if len(names) == 0 {
		return nil
	}
	details, err := c.admin.ListTopics(ctx, names...)
	if err != nil {
		return fmt.Errorf("cannot list topics: %w", err)
	}
	var exist []string
	for _, d := range details.Sorted() {
		if IsMetadataUnavailable(d.Err) {
			return fmt.Errorf("cannot read the metadata of topic %s: %w", d.Topic, d.Err)
		}
		if d.Err == nil {
			exist = append(exist, d.Topic)
		}
	}
	if len(exist) == 0 {
		return nil
	}
	configs, err := c.fetchConfigs(ctx, exist)
	if err != nil {
		return fmt.Errorf("cannot read the configuration of topics: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	details.EachPartition(func(p kadm.PartitionDetail) { c.leaders[p.Leader] = true })
	for _, name := range exist {
		d := details[name]
		t := &flow.Topic{Name: name, Partitions: int32(len(d.Partitions)), Limits: flow.Unlimited}
		if configs[name].err == nil || c.configs[name].values == nil || c.ids[name] != d.ID { // otherwise keep what is known
			c.configs[name] = configs[name]
		}
		c.describe(t, c.configs[name].values)
		c.limit(t)
		c.topics[name], c.ids[name], c.names[d.ID] = t, d.ID, name
	}
	return nil
}

// fetchConfigs describes topics. Brokers that lack DescribeConfigs yield an error for each topic.
func (c *Catalog) fetchConfigs(ctx context.Context, names []string) (map[string]topicConfigs, error) {
	described, err := c.admin.DescribeTopicConfigs(ctx, names...)
	if err != nil && !IsUnsupported(err) {
		return nil, err
	}
	all := make(map[string]topicConfigs, len(names))
	for _, name := range names {
		all[name] = topicConfigs{err: cmp.Or(err, error(kerr.UnknownTopicOrPartition))}
	}
	for _, r := range described {
		got := topicConfigs{err: WithMessage(r.Err, r.ErrMessage)}
		if got.err == nil {
			got.values = make(map[string]string, len(r.Configs))
			for _, kv := range r.Configs {
				if kv.MaybeValue() != "" {
					got.values[kv.Key] = *kv.Value
				}
			}
		}
		all[r.Name] = got
	}
	return all, nil
}

// Configs returns the configs of a cached topic, which the caller must not change, or the reason why they are unknown.
func (c *Catalog) Configs(name string) (map[string]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.configs[name].values, c.configs[name].err
}

// IsMetadataUnavailable reports whether a topic's error in a Metadata response is transient, as during a leader election.
// Such a topic must not be treated as missing.
func IsMetadataUnavailable(err error) bool {
	return kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownTopicOrPartition)
}

// describe applies a topic's configuration to t. The caller must hold c.mu.
func (c *Catalog) describe(t *flow.Topic, configs map[string]string) {
	for key, value := range configs {
		n, err := strconv.ParseInt(value, 10, 64)
		switch {
		case key == "max.message.bytes" && err == nil:
			t.MaxBytes = int32(min(n, math.MaxInt32))
		case key == "retention.ms" && err == nil && n >= 0:
			t.RetentionMs = max(t.RetentionMs, n)
		case key == "retention.ms" && err == nil, key == "cleanup.policy" && value == "compact":
			t.RetentionMs = flow.Forever
		case strings.HasPrefix(key, "message.timestamp.") && n < 0:
			continue // no limit; Kafka itself allows no negative value
		}
		t.Limits.Read(key, value)
	}
	t.Limits.Narrow(c.clockSkew)
}

// Topic returns a topic's metadata, fetching it if necessary. It returns flow.ErrNoTopic if the topic does not exist.
func (c *Catalog) Topic(name string) (*flow.Topic, error) { return c.find(context.Background(), name) }

// find is like Topic but takes a context.
func (c *Catalog) find(ctx context.Context, name string) (*flow.Topic, error) {
	if t := c.Known(name); t != nil {
		return t, nil
	}
	if err := c.Load(ctx, name); err != nil {
		return nil, err
	}
	if t := c.Known(name); t != nil {
		return t, nil
	}
	return nil, flow.NoTopic(name)
}

// UsesLogAppendTime reports whether the brokers overwrite the record timestamps of a topic.
func (c *Catalog) UsesLogAppendTime(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.configs[name].values["message.timestamp.type"] == "LogAppendTime"
}

// MarkDenied records that a background operation on a topic failed permanently, for example for lack of an ACL. It
// returns true the first time, so that the failure is logged once per instance.
func (c *Catalog) MarkDenied(operation, topic string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.denied[operation+" "+topic]
	c.denied[operation+" "+topic] = true
	return !known
}

// Known returns a topic's cached metadata, or nil if it is not cached.
func (c *Catalog) Known(name string) *flow.Topic {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.topics[name]
}

// ID returns the ID of a cached topic.
func (c *Catalog) ID(name string) kadm.TopicID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ids[name]
}

// Recreated reports whether two IDs that were seen for one topic name belong to different topics. Brokers without topic IDs
// report zero, and may begin to report IDs after an upgrade.
func Recreated(was, is kadm.TopicID) bool {
	return was != is && was != kadm.TopicID{} && is != kadm.TopicID{}
}

// DeleteRetention returns how long a compacted topic retains tombstones (delete.retention.ms).
func (c *Catalog) DeleteRetention(name string) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return ParseDeleteRetention(c.configs[name].values["delete.retention.ms"])
}

// ParseDeleteRetention interprets a value of delete.retention.ms. Negative means forever, as on Redpanda. If the brokers
// report no number, Kafka's default is assumed.
func ParseDeleteRetention(value string) time.Duration {
	const kafkaDefault, forever = 24 * time.Hour, time.Duration(math.MaxInt64)
	switch ms, err := strconv.ParseInt(value, 10, 64); {
	case err != nil:
		return kafkaDefault
	case ms < 0 || ms > forever.Milliseconds():
		return forever
	default:
		return time.Duration(ms) * time.Millisecond
	}
}

// Name returns name, or looks it up by id if it is empty, as it is in newer protocol versions.
func (c *Catalog) Name(name string, id kadm.TopicID) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if name == "" {
		name = c.names[id]
	}
	return name
}

// MaxBytes returns the maximum batch size of a topic, or franz-go's default if it is unknown.
func (c *Catalog) MaxBytes(topic string) int32 {
	const byDefault, least, most = 1_000_012, 512, 1 << 30 // franz-go's default and limits
	if t := c.Known(topic); t != nil && t.MaxBytes > 0 {
		return min(max(t.MaxBytes, least), most)
	}
	unknown := flow.Topic{Name: topic, MaxBytes: byDefault}
	c.limit(&unknown)
	return unknown.MaxBytes
}

// DefaultMaxMessageBytes is Kafka's default for max.message.bytes, assumed if the broker does not report its own.
const DefaultMaxMessageBytes = 1_048_588

// leaderCount returns the number of brokers that a client of these topics may fetch from.
func (c *Catalog) leaderCount() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.leaders)
}

// largestBatch returns the largest max.message.bytes of the topics. Unlike MaxBytes, it ignores the limits of this client's producer.
func (c *Catalog) largestBatch(topics []string) (bytes int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range topics {
		n, err := strconv.ParseInt(c.configs[name].values["max.message.bytes"], 10, 32)
		if err != nil {
			n = DefaultMaxMessageBytes
		}
		bytes = max(bytes, int32(n))
	}
	return bytes
}
