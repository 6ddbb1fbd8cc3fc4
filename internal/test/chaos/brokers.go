package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/chaos/process"
	"github.com/weirstream/weir/internal/test/kafkatest"
)

// kafkaVersion is the latest that keeps its own promises under these faults: 4.3.0 and 4.4.0 can lose the markers of a transaction
// when a broker is killed or paused, since its partitions have no leader for a moment (KAFKA-20734). All other tests run on 4.4.
const kafkaVersion = "4.2.2"

// lagLimit is how long a replica may lag before the others go on without it. Brokers wait three times as long unless told
// otherwise: longer than transactions live here.
const lagLimit = 10 * time.Second

// launchKafka starts the brokers, anew or from what keepKafka copied.
func launchKafka(nodes int, from string) (*kafkatest.Cluster, error) {
	opts := []kafkatest.Option{kafkatest.Version(kafkaVersion)}
	if from != "" {
		var kept []string
		for n := range nodes {
			kept = append(kept, keptBroker(from, n))
		}
		opts = append(opts, kafkatest.From(kept...))
	}
	if nodes == 1 {
		return kafkatest.LaunchCluster(1, append(opts, kafkatest.Heap("768m"))...)
	}
	return kafkatest.LaunchCluster(nodes, append(opts, kafkatest.Severable(),
		kafkatest.Set(fmt.Sprint("replica.lag.time.max.ms=", lagLimit.Milliseconds())))...)
}

func keptBroker(dir string, n int) string { return filepath.Join(dir, fmt.Sprint("broker-", n+1)) }

// keepKafka copies what the brokers wrote.
func keepKafka(kafka *kafkatest.Cluster, dir string, r *reporter) {
	for i, b := range kafka.Nodes {
		if err := b.Keep(keptBroker(dir, i)); err != nil {
			r.say("cannot keep the files of broker %d: %v", i+1, err)
		}
	}
}

// client is the number by which the cluster knows an instance that it can cut off; 0 if it cannot.
func (g *rig) client(s *process.Instance) int {
	if g.nodes == 1 {
		return 0
	}
	return slices.Index(g.slots, s) + 1
}

// syncLimit is how long a broker may take to get what it has missed.
const syncLimit = 3 * time.Minute

// hurt does something to one of the brokers, and waits until it is well: until then, no other can be hurt.
func (g *rig) hurt(ctx context.Context, l *faultLine, do func(b *kafkatest.Broker) error) error {
	node := g.rng.IntN(len(g.kafka.Nodes))
	if g.nodes > 1 {
		l.Broker = node + 1
	}
	g.ledger.note(time.Now(), troubled, "", "")
	down := time.Now()
	err := do(g.kafka.Nodes[node])
	l.DownMs = time.Since(down).Milliseconds()
	if err != nil {
		return err
	}
	return g.inSync(ctx)
}

func (g *rig) inSync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, syncLimit)
	defer cancel()
	return g.kafka.InSync(ctx)
}

// killBroker kills a broker and starts it again; sometimes an instance dies with it, as on a machine that both are on.
func (g *rig) killBroker(ctx context.Context, l *faultLine) error {
	return g.hurt(ctx, l, func(b *kafkatest.Broker) error {
		if err := b.Kill9(); err != nil {
			return err
		}
		if living := g.living(); g.nodes > 1 && len(living) > 0 && g.rng.IntN(3) == 0 {
			s := g.pick(living)
			l.Instance = s.Process.Name
			g.kill(ctx, s, l)
			if err := g.start(s); err != nil {
				return err
			}
		}
		if err := sleep.For(ctx, g.between(0, 4*time.Second)); err != nil {
			return err
		}
		return b.Restart()
	})
}

// stopBroker restarts a broker as a release does: it hands over what it leads before it goes.
func (g *rig) stopBroker(ctx context.Context, l *faultLine) error {
	return g.hurt(ctx, l, (*kafkatest.Broker).Restart)
}

// pauseBroker lets a broker hang: sometimes for longer than sessions and transactions live.
func (g *rig) pauseBroker(ctx context.Context, l *faultLine) error {
	return g.hurt(ctx, l, func(b *kafkatest.Broker) error {
		if err := b.Pause(); err != nil {
			return err
		}
		return errors.Join(sleep.For(ctx, g.between(time.Second, g.transaction)), b.Resume())
	})
}

// cutBroker cuts what is between a broker and one of the others, or all.
func (g *rig) cutBroker(ctx context.Context, l *faultLine) error {
	return g.hurt(ctx, l, func(b *kafkatest.Broker) error {
		others := slices.DeleteFunc(slices.Clone(g.kafka.Nodes), func(o *kafkatest.Broker) bool { return o == b })
		if g.rng.IntN(2) == 0 {
			others = others[:1]
		}
		for _, o := range others {
			defer g.kafka.Sever(l.Broker, slices.Index(g.kafka.Nodes, o)+1)()
		}
		return sleep.For(ctx, g.between(time.Second, 2*lagLimit))
	})
}

// cutInstance cuts what is between an instance and one of the brokers, or all, sometimes for longer than its session lives.
func (g *rig) cutInstance(ctx context.Context, l *faultLine) error {
	s := g.pick(g.living())
	l.Instance = s.Process.Name
	if l.Broker = 1 + g.rng.IntN(g.nodes); g.rng.IntN(3) == 0 {
		l.Broker = 0 // from all
	}
	g.ledger.note(time.Now(), process.Doubtful, s.Process.Name, "")
	for node := 1; node <= g.nodes; node++ {
		if l.Broker == node || l.Broker == 0 {
			defer g.kafka.Sever(kafkatest.Client(g.client(s)), node)()
		}
	}
	cut := time.Now()
	err := sleep.For(ctx, g.between(time.Second, 2*sessionTimeout))
	l.DownMs = time.Since(cut).Milliseconds()
	return err
}

// moveLeaders makes other replicas the leaders of half of all partitions, those of groups and transactions included.
func (g *rig) moveLeaders(ctx context.Context, _ *faultLine) error {
	all, err := g.view.admin.Metadata(ctx)
	if err != nil {
		return err
	}
	var turned kadm.AlterPartitionAssignmentsReq
	moved := kadm.TopicsSet{}
	for _, name := range slices.Sorted(maps.Keys(all.Topics)) {
		for _, p := range all.Topics[name].Partitions.Sorted() {
			if g.rng.IntN(2) == 0 && len(p.Replicas) > 1 {
				turned.Assign(name, p.Partition, append(slices.Clone(p.Replicas[1:]), p.Replicas[0]))
				moved.Add(name, p.Partition)
			}
		}
	}
	altered, err := g.view.admin.AlterPartitionAssignments(ctx, turned)
	if err := errors.Join(err, altered.Error()); err != nil {
		return fmt.Errorf("cannot turn replicas round: %w", err)
	}
	if _, err := g.view.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, moved); err != nil {
		return fmt.Errorf("cannot elect leaders: %w", err)
	}
	return g.inSync(ctx)
}
