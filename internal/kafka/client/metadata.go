package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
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

	mu              sync.Mutex
	topics          map[string]*flow.Topic
	ids             map[string]kadm.TopicID
	names           map[kadm.TopicID]string
	deleteRetention map[string]time.Duration
	logAppendTime   map[string]bool // topics with message.timestamp.type=LogAppendTime
	denied          map[string]bool // keyed by operation and topic; see MarkDenied
	clockSkew       int64           // estimated from rejected timestamps, in ms
}

// NewCatalog returns an empty catalog.
func NewCatalog(admin *kadm.Client) *Catalog {
	return &Catalog{
		admin: admin, topics: map[string]*flow.Topic{}, ids: map[string]kadm.TopicID{}, names: map[kadm.TopicID]string{},
		deleteRetention: map[string]time.Duration{}, denied: map[string]bool{}, logAppendTime: map[string]bool{},
	}
}

// Load fetches and caches the metadata and configuration of topics. It skips topics that do not exist.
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
	configs, err := c.admin.DescribeTopicConfigs(ctx, exist...)
	if err != nil {
		return fmt.Errorf("cannot read the configuration of topics: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range exist {
		d := details[name]
		t := &flow.Topic{Name: name, Partitions: int32(len(d.Partitions)), Limits: flow.Unlimited}
		if r, err := configs.On(name, nil); err == nil {
			c.describe(t, r.Configs)
		}
		c.topics[name], c.ids[name], c.names[d.ID] = t, d.ID, name
	}
	return nil
}

// IsMetadataUnavailable reports whether a topic's error in a Metadata response is transient, as during a leader election.
// Such a topic must not be treated as missing.
func IsMetadataUnavailable(err error) bool {
	return kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownTopicOrPartition)
}

// describe applies a topic's configuration to t and to the catalog. The caller must hold c.mu.
func (c *Catalog) describe(t *flow.Topic, configs []kadm.Config) {
	for _, kv := range configs {
		n, err := strconv.ParseInt(kv.MaybeValue(), 10, 64)
		switch {
		case kv.Key == "max.message.bytes" && err == nil:
			t.MaxBytes = int32(n)
		case kv.Key == "message.timestamp.type":
			c.logAppendTime[t.Name] = kv.MaybeValue() == "LogAppendTime"
		case kv.Key == "delete.retention.ms" && err == nil:
			c.deleteRetention[t.Name] = time.Duration(min(n, math.MaxInt64/1_000_000)) * time.Millisecond
		case kv.Key == "retention.ms" && err == nil && n >= 0:
			t.RetentionMs = max(t.RetentionMs, n)
		case kv.Key == "retention.ms" && err == nil, kv.Key == "cleanup.policy" && kv.MaybeValue() == "compact":
			t.RetentionMs = flow.Forever
		}
		t.Limits.Read(kv.Key, kv.MaybeValue())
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
	return c.logAppendTime[name]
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

// DeleteRetention returns how long a compacted topic retains tombstones (delete.retention.ms).
func (c *Catalog) DeleteRetention(name string) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.deleteRetention[name]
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
	return byDefault
}
