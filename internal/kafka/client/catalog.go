package client

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/dataflow/flow"
)

// A Catalog is what is known of topics: it is filled at the start and asks the
// brokers for what it lacks. It is safe for concurrent use.
type Catalog struct {
	admin *kadm.Client

	mu     sync.Mutex
	topics map[string]*flow.Topic
	ids    map[string]kadm.TopicID
	names  map[kadm.TopicID]string
	keeps  map[string]time.Duration
	stamps map[string]bool // topics whose brokers write their own clock over timestamps
	lacks  map[string]bool // rights, with their topics, that the app was found not to have
	apart  int64           // ms that the brokers' clocks may be from ours, as far as refusals have told
}

// NewCatalog returns an empty catalog.
func NewCatalog(admin *kadm.Client) *Catalog {
	return &Catalog{
		admin: admin, topics: map[string]*flow.Topic{}, ids: map[string]kadm.TopicID{}, names: map[kadm.TopicID]string{},
		keeps: map[string]time.Duration{}, lacks: map[string]bool{}, stamps: map[string]bool{},
	}
}

// Load asks the brokers for topics. Those that do not exist are left out.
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

// describe notes what a topic's configuration says. The caller holds c.mu.
func (c *Catalog) describe(t *flow.Topic, configs []kadm.Config) {
	for _, kv := range configs {
		n, err := strconv.ParseInt(kv.MaybeValue(), 10, 64)
		switch {
		case kv.Key == "max.message.bytes" && err == nil:
			t.MaxBytes = int32(n)
		case kv.Key == "message.timestamp.type":
			c.stamps[t.Name] = kv.MaybeValue() == "LogAppendTime"
		case kv.Key == "delete.retention.ms" && err == nil:
			c.keeps[t.Name] = time.Duration(min(n, math.MaxInt64/1_000_000)) * time.Millisecond
		case kv.Key == "retention.ms" && err == nil && n >= 0:
			t.Keeps = max(t.Keeps, n)
		case kv.Key == "retention.ms" && err == nil, kv.Key == "cleanup.policy" && kv.MaybeValue() == "compact":
			t.Keeps = flow.Forever
		}
		t.Limits.Read(kv.Key, kv.MaybeValue())
	}
	t.Limits.Narrow(c.apart)
}

// Topic returns a topic, or an error that says that it does not exist.
func (c *Catalog) Topic(name string) (*flow.Topic, error) { return c.find(context.Background(), name) }

// find is Topic for as long as ctx lasts.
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

// Stamps reports whether a topic's records have the brokers' time, whatever their writers said (LogAppendTime).
func (c *Catalog) Stamps(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stamps[name]
}

// Lacks notes that the brokers refuse something that is done in the background, for want of a right on a topic or for
// another reason that stays, and reports whether that is news: it is said once for all of the instance's workers.
func (c *Catalog) Lacks(right, topic string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.lacks[right+" "+topic]
	c.lacks[right+" "+topic] = true
	return !known
}

// Known returns a topic that has been asked for, nil if it is not known to exist.
func (c *Catalog) Known(name string) *flow.Topic {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.topics[name]
}

// ID returns the id of a topic that is known.
func (c *Catalog) ID(name string) kadm.TopicID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ids[name]
}

// KeepsDeletions is how long a compacted topic keeps them at least.
func (c *Catalog) KeepsDeletions(name string) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.keeps[name]
}

// Name returns a topic's name: older responses have it, newer ones the id.
func (c *Catalog) Name(name string, id kadm.TopicID) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if name == "" {
		name = c.names[id]
	}
	return name
}

// MaxBytes is how many bytes a batch of a topic may have, as far as is known.
func (c *Catalog) MaxBytes(topic string) int32 {
	const byDefault, least, most = 1_000_012, 512, 1 << 30 // what the client allows
	if t := c.Known(topic); t != nil && t.MaxBytes > 0 {
		return min(max(t.MaxBytes, least), most)
	}
	return byDefault
}
