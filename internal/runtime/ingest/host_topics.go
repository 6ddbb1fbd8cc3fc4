package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/topicname"
	"github.com/weirstream/weir/internal/sys/errclass"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// createTimeout is how long AwaitCluster and CreateTopics wait for the brokers. A job waits as long at its start.
const createTimeout = time.Minute

// AwaitCluster is Connect for the steps ahead of the first session.
func AwaitCluster(ctx context.Context, cfg *Config) (*Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	c, err := Connect(ctx, cfg, cfg.Log.Warn)
	for err != nil && sleep.For(ctx, time.Second) == nil {
		c, err = Connect(ctx, cfg, cfg.Log.Warn)
	}
	return c, err
}

// CreateTopics creates those of some compacted topics that do not exist, and keeps the others from losing rows.
func (c *Cluster) CreateTopics(ctx context.Context, names []string, settings NewTopic) error {
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	var topics []Destination
	for _, name := range names {
		topics = append(topics, Destination{Name: name, Create: &settings})
	}
	return errors.Join(slices.Collect(maps.Values(c.unusableTopics(ctx, topics)))...)
}

// keepRows removes the default retention of a table's known topic, because a repair cannot delete a row whose records have expired.
func (c *Cluster) keepRows(ctx context.Context, name string) error {
	if c.destination(name).Keyed || c.kept[name] {
		return nil
	}
	isEmpty := func() (bool, error) { return Progress{Kafka: c, Topics: []string{name}}.IsEmpty(ctx) }
	switch _, risk, err := (client.LastingTopic{Name: name, HasRows: true, Admin: c.admin, IsFirstStart: isEmpty}).Keep(ctx); {
	case err != nil:
		return err
	case risk != nil && risk.Refuses:
		return errclass.Refused(fmt.Errorf("%v; %s", risk.Cause, risk.Remedy))
	case risk != nil:
		c.warn("the rows of a captured table can expire", "topic", name, "problem", risk.Cause, "fix", risk.Remedy)
	}
	c.kept[name] = true
	return nil
}

// findDestinations returns the cause for each of the topics that is not known to exist.
func (c *Cluster) findDestinations(ctx context.Context, topics []Destination) map[string]error {
	unusable := map[string]error{}
	var unknown []string
	for _, d := range topics {
		switch {
		case c.destination(d.Name) != nil || unusable[d.Name] != nil:
		case topicname.IsValid(d.Name):
			unusable[d.Name], unknown = kerr.UnknownTopicOrPartition, append(unknown, d.Name)
		default:
			unusable[d.Name] = kerr.InvalidTopicException
		}
	}
	if len(unknown) > 0 {
		if err := c.lookUpDestinations(ctx, unknown, unusable); err != nil {
			for _, topic := range slices.DeleteFunc(unknown, func(topic string) bool { return unusable[topic] == nil }) {
				unusable[topic] = err
			}
		}
	}
	return unusable
}

// createDestinations creates the missing topics that have settings, and returns them. It removes them from unusable.
func (c *Cluster) createDestinations(ctx context.Context, topics []Destination, unusable map[string]error) (created []Destination) {
	for _, d := range topics {
		if d.Create == nil || unusable[d.Name] != kerr.UnknownTopicOrPartition {
			continue
		}
		configs := map[string]*string{cleanupPolicy: new("compact")}
		for key, value := range d.Create.Configs {
			configs[key] = &value
		}
		if d.Keyless {
			configs[cleanupPolicy] = new("delete")
		}
		resp, err := client.CreateDurableTopic(ctx, c.admin, cmp.Or(d.Create.Partitions, -1), cmp.Or(d.Create.Replication, -1), configs, d.Name)
		switch {
		case err == nil || errors.Is(err, kerr.TopicAlreadyExists):
			created = append(created, d)
			delete(unusable, d.Name)
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			unusable[d.Name] = fmt.Errorf("it does not exist, and creating it needs the Create ACL: %v", err)
		default:
			unusable[d.Name] = fmt.Errorf("it does not exist, and could not be created: %v", client.WithMessage(err, resp.ErrMessage))
		}
	}
	return created
}

// awaitDestinations is findDestinations for new topics, of which the brokers learn one by one.
func (c *Cluster) awaitDestinations(ctx context.Context, topics []Destination) map[string]error {
	for {
		unusable := c.findDestinations(ctx, topics)
		if !slices.ContainsFunc(slices.Collect(maps.Values(unusable)), kerr.IsRetriable) || sleep.For(ctx, metadataAge) != nil {
			return unusable
		}
	}
}

// acceptsNoKey returns an error if a known topic is compacted. It reads the policy again, so that the remedy needs no restart.
func (c *Cluster) acceptsNoKey(ctx context.Context, topic string) error {
	cached := *c.destination(topic)
	current, err := c.describe(ctx, topic)
	if err != nil {
		return err
	}
	cached.Keyed = current.Keyed // the producer has fixed the other limits
	if c.destinations.Store(topic, &cached); cached.Keyed {
		return errors.New("it is compacted, and so rejects records without a key; set its cleanup.policy to delete")
	}
	return nil
}
