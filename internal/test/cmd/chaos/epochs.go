package main

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

// Under transaction protocol v2, every commit raises the producer epoch, and the one that exhausts it replaces the producer ID. A worker
// that is often killed takes hours to get there, so -epochs-left uses up most of the epochs before the run.

// raisedInstances is the number of instances whose epochs are raised, because each worker costs 32,000 replicated writes.
const raisedInstances = 2

// raiseEpochs brings epochs close to their limit, and returns the producer ID of each such transactional ID.
func (g *harness) raiseEpochs(ctx context.Context) (map[string]int64, error) {
	if g.epochsLeft <= 0 {
		return nil, nil
	}
	var ids []string
	for _, s := range g.instances[:raisedInstances] {
		ids = append(ids, g.monitor.transactionalIDs(s.Name)...)
	}
	group, raising := errgroup.WithContext(ctx)
	for _, id := range ids {
		group.Go(func() error {
			client, err := kgo.NewClient(kgo.SeedBrokers(g.kafka.Addrs()...)) // a broker serves a connection's requests one at a time
			if err != nil {
				return err
			}
			defer client.Close()
			return kafkatest.RaiseEpoch(raising, client, id, kafkatest.LastEpoch-g.epochsLeft, nil)
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	g.report.logf("%d producers have %d epochs left", len(ids), g.epochsLeft)
	return g.monitor.producerIDs(ctx, ids)
}

// countExhausted reports how many of the producer IDs from raiseEpochs have been replaced.
func (g *harness) countExhausted(ctx context.Context, before map[string]int64) error {
	if len(before) == 0 {
		return nil
	}
	now, err := g.monitor.producerIDs(ctx, slices.Collect(maps.Keys(before)))
	for id, producer := range now {
		if producer != before[id] {
			g.report.set(func(s *summary) { s.exhausted++ })
		}
	}
	return err
}

func (v *monitor) producerIDs(ctx context.Context, transactionalIDs []string) (map[string]int64, error) {
	described, err := v.admin.DescribeTransactions(ctx, transactionalIDs...)
	producers := map[string]int64{}
	for id, t := range described {
		if t.Err != nil {
			return nil, fmt.Errorf("describe transactional ID %s: %w", id, t.Err)
		}
		producers[id] = t.ProducerID
	}
	return producers, err
}
