package kafkatest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Cluster is a real multi-node Kafka in which every node is both broker and controller. All topics, including the
// offsets and transaction topics, have one replica per node up to 3, and min.insync.replicas is one less.
type Cluster struct {
	*site
	Nodes []*Broker // node K of Kafka is Nodes[K-1]; closing one closes the cluster

	proxies *proxySet     // nil unless it is Severable
	delays  *delayProxies // nil unless it is Delayable
}

// StartCluster is [Start] for a multi-node cluster. Each node takes seconds to start and has a default heap of 384 MiB,
// so prefer a single broker unless the test needs failover.
func StartCluster(t testing.TB, nodes int, opts ...Option) *Cluster {
	t.Helper()
	Require(t, Missing())
	c, err := LaunchCluster(nodes, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			for i, b := range c.Nodes {
				t.Logf("the log of node %d ends with:\n%s", i+1, b.logTail())
			}
		}
		c.Close()
	})
	return c
}

// LaunchCluster is [Launch] for a cluster of several nodes.
func LaunchCluster(nodes int, opts ...Option) (*Cluster, error) {
	o := applyOptions("384m", opts)
	s, err := newSite(o.version, nodes)
	if err != nil {
		return nil, err
	}
	c := &Cluster{site: s}
	if err := c.start(nodes, o); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) start(nodes int, o options) error {
	for n, dir := range o.from {
		if err := os.CopyFS(filepath.Join(c.kafka(), fmt.Sprint("node-", n+1)), os.DirFS(dir)); err != nil {
			return fmt.Errorf("kafkatest: copy the saved data of node %d: %w", n+1, err)
		}
	}
	args := append([]string{"--nodes", strconv.Itoa(nodes)}, o.start...)
	if _, err := c.locked("prepare", c.kafka(), args...); err != nil {
		return err
	}
	for n := range nodes {
		c.Nodes = append(c.Nodes, &Broker{site: c.site, node: filepath.Join(c.kafka(), fmt.Sprint("node-", n+1)), startArgs: o.start})
	}
	if o.severable {
		var err error
		if c.proxies, err = startProxies(c.Nodes); err != nil {
			return fmt.Errorf("kafkatest: start the proxies between nodes: %w", err)
		}
	}
	if o.delayable {
		var err error
		if c.delays, err = startDelayProxies(c.Nodes); err != nil {
			return fmt.Errorf("kafkatest: start the delay proxies: %w", err)
		}
	}
	addrs, err := c.locked("start", c.kafka(), args...)
	if err != nil {
		return err
	}
	for n, addr := range strings.Split(addrs, ",") {
		c.Nodes[n].addr = addr
	}
	return nil
}

// Addrs returns HOST:PORT of each node, which stay the same over restarts.
func (c *Cluster) Addrs() (addrs []string) {
	for _, b := range c.Nodes {
		addrs = append(addrs, b.addr)
	}
	return addrs
}

// Close kills all nodes and removes their data. It may be called more than once.
func (c *Cluster) Close() {
	c.site.Close()
	if c.proxies != nil {
		c.proxies.close()
	}
	if c.delays != nil {
		c.delays.close()
	}
}

// InSync waits until all replicas of all partitions are in sync, so that a node can safely be stopped.
func (c *Cluster) InSync(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
	if err != nil {
		return err
	}
	defer client.Close()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		why := c.lagging(ctx, client)
		if why == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("kafkatest: not all replicas are in sync: %w", why), ctx.Err())
		case <-tick.C:
		}
	}
}

// lagging returns an error if any node finds another missing, or a partition under-replicated. One answer would not do: a node that was cut
// off still has the metadata from before, in which all is in sync.
func (c *Cluster) lagging(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for _, node := range client.SeedBrokers() {
		all, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, node)
		if err != nil {
			return err
		}
		if len(all.Brokers) < len(c.Nodes) {
			return fmt.Errorf("%d of %d nodes are registered", len(all.Brokers), len(c.Nodes))
		}
		for _, topic := range all.Topics {
			for _, p := range topic.Partitions {
				if len(p.ISR) < len(p.Replicas) || p.Leader < 0 {
					return fmt.Errorf("%s, partition %d: of the replicas %v, %v are in sync", *topic.Topic, p.Partition, p.Replicas, p.ISR)
				}
			}
		}
	}
	return nil
}
