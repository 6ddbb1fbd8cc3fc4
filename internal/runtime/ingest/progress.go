package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/kafka/topicio"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// Progress implements tablehooks.Progress. It starts no producer, which would fence the active instance.
type Progress struct {
	Kafka      *Cluster
	Topics     []string // that the source writes
	Plan       *graph.Plan
	IsRollback bool
}

// HasStarted relies on markStart, which precedes the first call of the source.
func (p Progress) HasStarted(ctx context.Context) (bool, error) {
	isEmpty, err := p.Kafka.areEmpty(ctx, []string{p.Kafka.cfg.Name})
	if isDenied(err) {
		return true, nil
	}
	return !isEmpty, err
}

// Position waits for the end of an open transaction.
func (p Progress) Position(ctx context.Context) ([]byte, error) {
	isEmpty, err := p.Kafka.areEmpty(ctx, []string{p.Kafka.cfg.Name})
	var last Position
	if err == nil && !isEmpty {
		last, _, err = p.Kafka.lastPosition(ctx, Identity{Name: p.Kafka.cfg.Name, Key: positionKey})
	}
	if isDenied(err) {
		return nil, nil
	}
	return last.Value, err
}

// HasNewInput looks for a topic without committed offsets.
func (p Progress) HasNewInput(ctx context.Context) (bool, error) {
	offsets, err := p.Kafka.admin.FetchOffsets(ctx, p.Plan.App)
	if isDenied(err) {
		return false, nil
	}
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return false, fmt.Errorf("read the committed offsets of consumer group %s: %w", p.Plan.App, err)
	}
	return slices.ContainsFunc(p.Topics, func(topic string) bool { return p.Plan.Named(topic) != nil && len(offsets[topic]) == 0 }), nil
}

// IsEmpty counts a missing topic as empty.
func (p Progress) IsEmpty(ctx context.Context) (bool, error) {
	isEmpty, err := p.Kafka.areEmpty(ctx, p.Topics)
	if isDenied(err) {
		return true, nil
	}
	return isEmpty, err
}

// EditedStatements compares the plan with the inventory.
func (p Progress) EditedStatements(ctx context.Context) ([]string, error) {
	if p.IsRollback {
		return nil, nil
	}
	var deployed *inventory.Inventory
	log := inventory.Log{Topic: inventory.TopicOf(p.Plan.App), Options: p.Kafka.cfg.clientOptions()}
	isEmpty, err := p.Kafka.areEmpty(ctx, []string{log.Topic})
	if err == nil && !isEmpty {
		deployed, _, _, err = log.Read(ctx)
	}
	if isDenied(err) {
		return nil, nil
	}
	return releasecheck.EditedStatements(deployed, p.Plan), err
}

func isDenied(err error) bool {
	return errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.GroupAuthorizationFailed)
}

// AreEmpty reports whether none of some topics has ever had a record, in the cluster to which the caller of a source writes. It returns
// false if the caller is not a [Loop].
func AreEmpty(ctx context.Context, topics []string) (bool, error) {
	h, ok := HostOf(ctx).(sessionHost)
	if !ok {
		return false, nil
	}
	return h.kafka.areEmpty(ctx, topics)
}

func (c *Cluster) areEmpty(ctx context.Context, topics []string) (bool, error) {
	for _, topic := range topics {
		if _, err := c.lookUp(ctx, topic); errors.Is(err, kerr.UnknownTopicOrPartition) { // a listing could create it automatically
			continue
		}
		ends, err := topicio.List(ctx, c.client, topicio.HighWatermark, topic)
		if err != nil {
			return false, err
		}
		for _, end := range ends {
			if end > 0 {
				return false, nil
			}
		}
	}
	return true, nil
}
