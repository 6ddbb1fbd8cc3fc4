package engine

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/kafka/txn"
)

const (
	blockingTxnWarnAfter    = 10 * time.Second // age of an open transaction at the first warning
	blockingTxnWarnInterval = time.Minute      // time between warnings about the same transaction
)

// blockingTxn identifies an open transaction that holds back the last stable offset of a partition.
type blockingTxn struct {
	topic     string
	partition int32
	from      int64
	producer  int64
}

// watchBlockingTxns warns about long-running transactions of other producers in the source topics. They block
// read_committed consumers, so the source appears to have no records. Only the instance that has the first task runs
// the check.
func watchBlockingTxns(ctx context.Context, cfg *Config, admin *kadm.Client, catalog *client.Catalog, workers *workerSet) error {
	after := cmp.Or(cfg.Replaced.BlockingTxnAfter, blockingTxnWarnAfter)
	t := time.NewTicker(after / 4)
	defer t.Stop()
	topics := sourceTopics(cfg.Plan)
	warnedAt := map[blockingTxn]time.Time{}
	for previous := (kadm.Offsets)(nil); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		if !workers.hasFirstTask() {
			continue
		}
		blocked := blockedOffsets(ctx, admin, topics)
		stalled := kadm.TopicsSet{} // most transactions finish between two checks
		blocked.Each(func(o kadm.Offset) {
			if was, ok := previous.Lookup(o.Topic, o.Partition); ok && was.At == o.At {
				stalled.Add(o.Topic, o.Partition)
			}
		})
		if previous = blocked; len(stalled) > 0 {
			warnOfBlockingTxns(ctx, cfg, admin, catalog, stalled, after, warnedAt)
		}
	}
}

// blockedOffsets returns the last stable offsets that are below their high watermark. It ignores broker errors, which
// the workers report.
func blockedOffsets(ctx context.Context, admin *kadm.Client, topics []string) kadm.Offsets {
	blocked := kadm.Offsets{}
	stable, err := admin.ListCommittedOffsets(ctx, topics...)
	if err != nil {
		return nil
	}
	ends, err := admin.ListEndOffsets(ctx, topics...)
	if err != nil {
		return nil
	}
	stable.Each(func(o kadm.ListedOffset) {
		if end, ok := ends.Lookup(o.Topic, o.Partition); ok && o.Err == nil && end.Err == nil && end.Offset > o.Offset {
			blocked.AddOffset(o.Topic, o.Partition, o.Offset, -1)
		}
	})
	return blocked
}

func warnOfBlockingTxns(
	ctx context.Context, cfg *Config, admin *kadm.Client, catalog *client.Catalog,
	stalled kadm.TopicsSet, after time.Duration, warnedAt map[blockingTxn]time.Time,
) {
	holders, err := txn.Holders(ctx, admin, stalled)
	if err != nil {
		catalog.WarnIfUnsupported(cfg.Log, kmsg.DescribeProducers, err)
		if catalog.MarkDenied("DESCRIBE", "transactions") && ctx.Err() == nil {
			cfg.Log.Warn("source topics have open transactions, and their producers cannot be identified; later records cannot be read "+
				"until those transactions end; if that lasts, look for them with streamrun txn list --topic TOPIC",
				"topics", stalled.Topics(), "error", err)
		}
		return
	}
	open := map[blockingTxn]bool{}
	for _, h := range holders {
		key := blockingTxn{h.Topic, h.Partition, h.From, h.Producer}
		open[key] = true
		if time.Since(h.Since) < after || time.Since(warnedAt[key]) < blockingTxnWarnInterval {
			continue
		}
		warnedAt[key] = time.Now()
		text := "a source partition is blocked by another producer's open transaction; later records cannot be read until it completes"
		if h.IsHanging {
			text += "; the transaction is hanging: abort it with streamrun txn abort"
		}
		cfg.Log.Warn(text, h.Attrs()...)
	}
	for key := range warnedAt {
		if !open[key] {
			delete(warnedAt, key)
		}
	}
}
