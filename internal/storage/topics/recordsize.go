package topics

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

const (
	maxMessageBytes = "max.message.bytes"
	// kafkaMaxBytes is Kafka's default for it, assumed if the broker does not report its own.
	kafkaMaxBytes = 1_048_588
	// recordOverhead is room for what an internal record adds to a source record: row metadata, headers and a new key.
	recordOverhead = 16 << 10
)

// sourceMaxBytes returns the largest max.message.bytes of the source topics and global tables upstream of n.
func (k *Manager) sourceMaxBytes(n *graph.Node) (most int64) {
	for _, writer := range k.Plan.Nodes {
		if writer != n && !slices.Contains(writer.SharedStores, n) {
			continue
		}
		for _, up := range k.Plan.Upstream(writer) {
			for _, source := range append([]*graph.Node{up}, up.Globals...) {
				if t := k.Catalog.Known(source.Topic); t != nil && (source.Kind == graph.Source || source.Kind == graph.Global) {
					most = max(most, int64(t.MaxBytes))
				}
			}
		}
	}
	return most
}

// createTopic creates an internal topic. If its sources accept larger records than the broker's default, so does the topic,
// unless the broker rejects that limit.
func (k *Manager) createTopic(ctx context.Context, w topicSpec) error {
	configs := map[string]*string{}
	for key, v := range w.configs {
		configs[key] = kadm.StringPtr(v)
	}
	create := func() error {
		_, err := k.Admin.CreateTopic(ctx, w.partitions, k.Replication, configs, w.name)
		return err
	}
	if w.sourceBytes == 0 || w.sourceBytes <= k.defaultMaxBytes(ctx, w, configs) {
		return create()
	}
	var rejected error
	for _, limit := range []int64{min(w.sourceBytes+recordOverhead, math.MaxInt32), w.sourceBytes} {
		configs[maxMessageBytes] = kadm.StringPtr(strconv.FormatInt(limit, 10))
		rejected = create()
		if !errors.Is(rejected, kerr.PolicyViolation) && !errors.Is(rejected, kerr.InvalidConfig) && !errors.Is(rejected, kerr.InvalidRequest) {
			return rejected
		}
	}
	delete(configs, maxMessageBytes)
	err := create()
	if err == nil {
		k.Log.Warn("cannot set max.message.bytes of an internal topic to match the source topics; records above the broker's "+
			"default limit will fail until an administrator raises it", "topic", w.name, "wanted", w.sourceBytes, "error", rejected)
	}
	return err
}

// defaultMaxBytes returns the limit that the topic would get by default. It uses a dry run, which unlike reading the broker's
// configuration needs no cluster ACL. If that fails, the real creation reports why.
func (k *Manager) defaultMaxBytes(ctx context.Context, w topicSpec, configs map[string]*string) int64 {
	dry, _ := k.Admin.ValidateCreateTopics(ctx, w.partitions, k.Replication, configs, w.name)
	config := dry[w.name].Configs[maxMessageBytes]
	if n, err := strconv.ParseInt(config.MaybeValue(), 10, 32); err == nil {
		return n
	}
	return kafkaMaxBytes
}
