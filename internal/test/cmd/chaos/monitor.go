package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/wait"
)

// A monitor observes the application through the Kafka admin API.
type monitor struct {
	app   *app
	admin *kadm.Client
	age   time.Duration // how long samples are kept

	behind  atomic.Int64 // records of input that are not processed
	mu      sync.Mutex
	samples []sample // oldest first
}

// A sample holds the last stable offsets of the changelogs at one time.
type sample struct {
	at   time.Time
	ends kadm.ListedOffsets
}

func newMonitor(app *app, addrs []string, age time.Duration) (*monitor, error) {
	// Brokers get killed, so requests must fail quickly; callers retry.
	cl, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(100*time.Millisecond), kgo.RetryTimeout(5*time.Second))
	if err != nil {
		return nil, err
	}
	return &monitor{app: app, admin: kadm.NewClient(cl), age: age}, nil
}

func (v *monitor) close() { v.admin.Close() }

// createTopics makes the topics that the topology does not make itself.
func (v *monitor) createTopics(ctx context.Context) error {
	forever := "-1"
	for _, t := range slices.Concat(v.app.Inputs, v.app.Outputs) {
		if _, err := v.admin.CreateTopic(ctx, t.Partitions, -1, map[string]*string{"retention.ms": &forever}, t.Name); err != nil {
			return fmt.Errorf("create topic %s: %w", t.Name, err)
		}
	}
	return nil
}

func (v *monitor) transactionalIDs(instance string) (ids []string) {
	for i := range workers {
		ids = append(ids, fmt.Sprintf("%s.%s.%d", v.app.Name, instance, i))
	}
	return ids
}

// aftermath waits for a killed instance's pending transaction markers. It returns the number of its non-empty open
// transactions and the last stable offsets of the changelogs (nil if unknown).
func (v *monitor) aftermath(ctx context.Context, instance string) (open int, ends kadm.ListedOffsets) {
	ids := v.transactionalIDs(instance)
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	decided := wait.Closely(ctx, 2*time.Second, func() bool {
		got, err := v.admin.DescribeTransactions(ctx, ids...)
		if err != nil {
			return false
		}
		open = 0
		for _, t := range got {
			delete(t.Topics, "__consumer_offsets")
			switch {
			case t.State == "PrepareCommit" || t.State == "PrepareAbort": // its markers are being written
				return false
			case t.Err == nil && t.State == "Ongoing" && len(t.Topics) > 0:
				open++
			}
		}
		return true
	})
	if !decided {
		return open, nil
	}
	ends, err := v.admin.ListCommittedOffsets(ctx, v.app.changelogs()...)
	if err != nil || ends.Error() != nil {
		return open, nil
	}
	return open, ends
}

// rebalancing says whether the group is between two generations.
func (v *monitor) rebalancing(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	got, err := v.admin.DescribeGroups(ctx, v.app.Name)
	if err != nil {
		return false
	}
	state := got[v.app.Name].State
	return state == "PreparingRebalance" || state == "CompletingRebalance"
}

const sampleEvery = 250 * time.Millisecond

// sampling takes samples until ctx ends.
func (v *monitor) sampling(ctx context.Context) {
	t := time.NewTicker(sampleEvery)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
			began := time.Now()
			rctx, cancel := context.WithTimeout(ctx, 2*time.Second)
			ends, err := v.admin.ListCommittedOffsets(rctx, v.app.changelogs()...)
			v.measure(rctx)
			cancel()
			if err != nil || ends.Error() != nil {
				continue
			}
			v.mu.Lock()
			v.samples = append(v.samples, sample{began, ends})
			for len(v.samples) > 1 && began.Sub(v.samples[1].at) > 2*v.age {
				v.samples = v.samples[1:]
			}
			v.mu.Unlock()
		}
	}
}

// measure updates the input lag.
func (v *monitor) measure(ctx context.Context) {
	ends, err := v.admin.ListEndOffsets(ctx, v.app.inputs()...)
	if err != nil {
		return
	}
	at, err := v.admin.FetchOffsets(ctx, v.app.Name)
	if err != nil {
		return
	}
	n := int64(0)
	ends.Each(func(e kadm.ListedOffset) {
		o, _ := at.Lookup(e.Topic, e.Partition)
		n += e.Offset - max(o.At, 0)
	})
	v.behind.Store(n)
}

// backlog returns the most recently measured input lag.
func (v *monitor) backlog() int64 { return v.behind.Load() }

// endsAt returns the offsets of the first sample at or after a time, or else of the latest sample.
func (v *monitor) endsAt(at time.Time) (kadm.ListedOffsets, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.samples {
		if !s.at.Before(at) {
			return s.ends, true
		}
	}
	if n := len(v.samples); n > 0 {
		return v.samples[n-1].ends, true
	}
	return nil, false
}
