package client

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/txn"
)

// decodeOverhead is the approximate ratio of a fetched record's memory use to its wire size.
const decodeOverhead = 4

// options returns the franz-go options of a worker's client, except for those that depend on the brokers' capabilities.
func (c *Client) options(life context.Context) []kgo.Opt {
	cfg := &c.cfg
	// Defaults come before the user's options. Only options that the user cannot set may follow them.
	opts := append([]kgo.Opt{
		kgo.WithContext(life), kgo.RetryBackoffFn(backoff), kgo.RequestRetries(retries), kgo.ConcurrentTransactionsBackoff(addBackoff),
		kgo.FetchMaxPartitionBytes(partitionFetchBytes(cfg)),
		kgo.FetchMaxBytes(int32(min(max(cfg.BufferBytes/decodeOverhead, int64(cfg.FetchMaxBytes)), 50<<20))),
		kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.ProducerLinger(5 * time.Millisecond),
		kgo.MaxBufferedBytes(int(cfg.BufferBytes)),
		kgo.MaxBufferedRecords(int(max(cfg.BufferBytes/RecordOverhead, 10_000))), // franz-go counts only their keys, values and headers
	}, cfg.Common...)
	opts = append(opts,
		kgo.ConsumerGroup(cfg.Group), kgo.InstanceID(cfg.Instance), kgo.Balancers(cfg.Balancer), kgo.ConsumeTopics(cfg.Topics...),
		kgo.SessionTimeout(cfg.SessionTimeout), kgo.RebalanceTimeout(30*time.Second),
		kgo.HeartbeatInterval(min(time.Second, cfg.SessionTimeout/4)),
		kgo.BlockRebalanceOnPoll(), kgo.DisableAutoCommit(), kgo.KeepControlRecords(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		// The worker sets offsets before it resumes a partition. An automatic reset could skip or repeat records.
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.AdjustFetchOffsetsFn(placeholderOffsets),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytesFn(cfg.Catalog.MaxBytes), // includes the user's limit; see Catalog.LimitTo
		kgo.OnPartitionsAssigned(c.assigned), kgo.OnPartitionsLost(c.lost),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, parts map[string][]int32) { c.parts.remove(parts) }),
		kgo.OnPartitionsCallbackBlocked(func(context.Context, *kgo.Client) { cfg.Blocked() }),
		kgo.WithHooks(c.beat, &c.lastResponse, &c.fetches), Pools(cfg.BufferBytes/2),
	)
	if cfg.Transactional {
		opts = append(opts, kgo.TransactionalID(txn.ID(cfg.Group, cfg.Instance)), kgo.TransactionTimeout(cfg.TransactionTimeout))
	}
	return opts
}
