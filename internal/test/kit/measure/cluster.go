package measure

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

// topicTimeout bounds the creation and the deletion of topics.
const topicTimeout = 90 * time.Second

// Cluster starts real brokers, which the caller must close. It also returns their process IDs, for a [Meter].
func Cluster(nodes int, opts ...kafkatest.Option) (c *kafkatest.Cluster, pids []int, err error) {
	// This replaces any inherited options; test environments disable the optimizing compiler.
	if err := os.Setenv("KAFKA_JVM_OPTS", FixedCompilerThreads); err != nil {
		return nil, nil, err
	}
	defaults := []kafkatest.Option{kafkatest.Heap("1g"), kafkatest.Set("log.segment.delete.delay.ms=1000")}
	if c, err = kafkatest.LaunchCluster(nodes, append(defaults, opts...)...); err != nil {
		return nil, nil, err
	}
	for _, node := range c.Nodes {
		pid, err := node.Pid()
		if err != nil {
			c.Close()
			return nil, nil, err
		}
		pids = append(pids, pid)
	}
	return c, pids, nil
}

// FlushPageCache writes what earlier loads have left in the page cache to disk. The kernel would otherwise do so at some later time, and
// a broker's appends to a log can block for over half a second meanwhile, which would count against an unrelated load.
func FlushPageCache() { syscall.Sync() }

// WarmUp runs small transactions on an existing topic back to back, so that the first system does not measure the broker's interpreter.
func WarmUp(ctx context.Context, addrs []string, topic string, duration time.Duration) error {
	const recordsPerTransaction = 32
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.TransactionalID(topic), kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.DefaultProduceTopic(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }))
	if err != nil {
		return err
	}
	defer session.Close()
	for end := time.Now().Add(duration); time.Now().Before(end); {
		if err := session.Begin(); err != nil {
			return err
		}
		polling, cancel := context.WithTimeout(ctx, time.Millisecond)
		session.PollFetches(polling)
		cancel()
		for range recordsPerTransaction {
			session.Produce(ctx, kgo.SliceRecord(make([]byte, 330)), nil)
		}
		if _, err := session.End(ctx, kgo.TryCommit); err != nil {
			return err
		}
	}
	return nil
}

// CreateTopic creates a topic with the default replication factor, and waits until the brokers serve all its partitions.
func CreateTopic(ctx context.Context, admin *kadm.Client, topic string, partitions int32) error {
	if _, err := admin.CreateTopic(ctx, partitions, -1, nil, topic); err != nil {
		return err
	}
	return wait.For(ctx, topicTimeout, func() error {
		ends, err := admin.ListEndOffsets(ctx, topic)
		return errors.Join(err, ends.Error())
	})
}

// DeleteTopics deletes the topics whose names have a prefix. It takes no context, because it also cleans up after a canceled run.
func DeleteTopics(admin *kadm.Client, prefix string) error {
	ctx, cancel := context.WithTimeout(context.Background(), topicTimeout)
	defer cancel()
	topics, err := admin.ListTopics(ctx)
	if err != nil {
		return err
	}
	deleted, err := admin.DeleteTopics(ctx, slices.DeleteFunc(topics.Names(), func(t string) bool { return !strings.HasPrefix(t, prefix) })...)
	return cmp.Or(err, deleted.Error())
}
