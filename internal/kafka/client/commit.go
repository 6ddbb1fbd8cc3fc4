package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/kafka/assignor"
	"github.com/weirstream/weir/internal/kafka/txn"
)

// ErrNotOwned is returned by CommitOffsets when a task has been, or may have been, reassigned to another member.
var ErrNotOwned = errors.New("this worker's tasks were reassigned to another group member")

// ErrStale is returned in at-least-once mode when the last heartbeat is so old that the worker's tasks may have been
// reassigned.
var ErrStale = errors.New("no heartbeat response from the group coordinator for half the session timeout, so this worker's " +
	"tasks may have been reassigned; if this recurs, check the connection to the brokers, or raise session-timeout")

// Fence implements checkpoint.Log for one commit interval. It commits only while the worker still owns all tasks in
// Grants.
type Fence struct {
	*Client
	Grants []assignor.Grant // tasks included in the commit
}

// Stale returns an error if an at-least-once worker may have lost its tasks, for example after a process pause. It must
// be checked before writing changelogs, because non-transactional writes would overwrite the new owner's rows. It
// returns nil for transactional clients.
func (f Fence) Stale() error {
	if f.cfg.Transactional {
		return nil
	}
	if !f.Fresh() {
		return ErrStale
	}
	_, _, err := f.allowed()
	return err
}

// CommitOffsets implements checkpoint.Log. Kafka validates member and generation but not partition ownership, so it
// checks ownership first.
func (f Fence) CommitOffsets(ctx context.Context, offsets []checkpoint.Offset) error {
	member, generation, err := f.allowed()
	if err != nil {
		return err
	}
	if f.cfg.Transactional && f.out.open {
		return f.txnCommit(ctx, offsets, member, generation)
	}
	if !f.cfg.Transactional && !f.Fresh() {
		return ErrStale
	}
	return f.plainCommit(ctx, offsets, member, generation)
}

// CommitNow commits offsets immediately, outside any open transaction. It is used for the start offsets of new tasks.
func (f Fence) CommitNow(ctx context.Context, offsets []checkpoint.Offset) error {
	member, generation, err := f.allowed()
	if err != nil {
		return err
	}
	return f.plainCommit(ctx, offsets, member, generation)
}

// allowed verifies task ownership and returns the member ID and generation to commit with. It must read the generation
// before the ownership to avoid a race.
func (f Fence) allowed() (member string, generation int32, err error) {
	if err := f.Usable(); err != nil {
		return "", 0, err
	}
	member, generation = f.kgo.GroupMetadata()
	owned := f.cfg.Balancer.Owned()
	if owned.Err != nil {
		return "", 0, owned.Err
	}
	if !owned.MayCommit(generation) || slices.ContainsFunc(f.Grants, func(g assignor.Grant) bool { return !owned.Holds(g) }) {
		return "", 0, ErrNotOwned
	}
	return member, generation, nil
}

// txnCommit adds offsets to the open transaction. Unlike franz-go's commit, it works while a join is pending.
func (c *Client) txnCommit(ctx context.Context, offsets []checkpoint.Offset, member string, generation int32) error {
	if c.protocol == TxnV1 { // otherwise the transaction would commit without the offsets
		if err := c.addOffsets(ctx); err != nil {
			return fmt.Errorf("cannot add consumer group %s to the transaction: %w", c.cfg.Group, err)
		}
	}
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group = txn.ID(c.cfg.Group, c.cfg.Instance), c.cfg.Group
	req.MemberID, req.Generation, req.InstanceID = member, generation, &c.cfg.Instance
	for _, o := range offsets {
		meta, err := o.Meta.Encode()
		if err != nil {
			return err
		}
		p := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = o.Partition, o.Offset, o.Epoch, &meta
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != o.Topic {
			t := kmsg.NewTxnOffsetCommitRequestTopic()
			t.Topic, t.TopicID = o.Topic, c.cfg.Catalog.ID(o.Topic)
			req.Topics = append(req.Topics, t)
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	return c.retryConcurrentTxn(ctx, urgentAddBackoff, func(id int64, epoch int16) error {
		req.ProducerID, req.ProducerEpoch = id, epoch
		return c.sendTxnOffsets(ctx, req)
	})
}

func (c *Client) sendTxnOffsets(ctx context.Context, req *kmsg.TxnOffsetCommitRequest) error {
	resp, err := req.RequestWith(ctx, c.kgo)
	if c.protocol == TxnV1 && (err != nil || c.requests.unanswered(kmsg.TxnOffsetCommit) > 0) {
		c.unusable = errLateTxnOffsetCommit
		err = errors.Join(err, c.unusable)
	}
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return c.Explain(ctx, fmt.Errorf("%s, partition %d: %w", c.cfg.Catalog.Name(t.Topic, t.TopicID), p.Partition, err))
			}
		}
	}
	return nil
}

// plainCommit commits offsets without a transaction.
func (c *Client) plainCommit(ctx context.Context, offsets []checkpoint.Offset, member string, generation int32) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation, req.InstanceID = c.cfg.Group, member, generation, &c.cfg.Instance
	for _, o := range offsets {
		meta, err := o.Meta.Encode()
		if err != nil {
			return err
		}
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = o.Partition, o.Offset, o.Epoch, &meta
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != o.Topic {
			t := kmsg.NewOffsetCommitRequestTopic()
			t.Topic, t.TopicID = o.Topic, c.cfg.Catalog.ID(o.Topic)
			req.Topics = append(req.Topics, t)
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	resp, err := req.RequestWith(ctx, c.kgo)
	if err != nil || c.requests.unanswered(kmsg.OffsetCommit) > 0 { // a canceled request may not have been counted yet
		c.unusable = errLateOffsetCommit
	}
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return c.Explain(ctx, fmt.Errorf("%s, partition %d: %w", c.cfg.Catalog.Name(t.Topic, t.TopicID), p.Partition, err))
			}
		}
	}
	return nil
}
