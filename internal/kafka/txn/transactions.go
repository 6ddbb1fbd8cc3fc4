// Package txn finds out which transactions are open in partitions, so
// that readers of committed records wait there, and which of them hang: nobody
// will ever end those.
package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// An Open is a transaction that is open in one partition.
type Open struct {
	Topic            string
	Partition        int32
	From             int64 // offset of its first record there, at which readers wait
	Last             int64 // timestamp of its latest record there, in milliseconds
	Producer         int64
	Epoch            int16
	CoordinatorEpoch int32 // of the last transaction of the producer that was ended there; -1 without any

	ID          string    // transactional id; empty if no coordinator knows of the producer
	IsLost      bool      // no coordinator is going to end it, as far as they tell
	IsHanging   bool      // it is lost, and older than any transaction may be
	HangsBeyond time.Time // when it may be called hanging, if it is lost
}

// Find returns the transactions that are open in the given partitions, in their
// order.
//
// One hangs by the rule of KIP-664, which kafka-transactions.sh find-hanging goes
// by too: its latest record is older than transaction.max.timeout.ms, and either
// no coordinator knows of its producer, or that says that the partition is no part
// of the producer's current transaction. The age says little where records have
// the time of what they tell of, and what is asked first may be over when the
// coordinator answers. So the partitions are asked once more after that: a
// coordinator forgets a partition only when the end of the transaction has been
// written there.
func Find(ctx context.Context, admin *kadm.Client, partitions kadm.TopicsSet) ([]Open, error) {
	found, err := open(ctx, admin, partitions)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	if err := ask(ctx, admin, found); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(found, func(o Open) bool { return o.IsLost }) {
		return found, nil
	}
	still, err := open(ctx, admin, partitions)
	if err != nil {
		return nil, err
	}
	found = slices.DeleteFunc(found, func(o Open) bool {
		return o.IsLost && !slices.ContainsFunc(still, func(s Open) bool { return s.isSame(o) })
	})
	maxAge, err := longest(ctx, admin)
	if err != nil {
		return nil, err
	}
	for i := range found {
		o := &found[i]
		o.HangsBeyond = time.UnixMilli(o.Last).Add(maxAge)
		o.IsHanging = o.IsLost && time.Now().After(o.HangsBeyond)
	}
	return found, nil
}

// isSame says whether two are the same transaction in the same partition.
func (o Open) isSame(p Open) bool {
	return o.Topic == p.Topic && o.Partition == p.Partition && o.Producer == p.Producer && o.Epoch == p.Epoch && o.From == p.From
}

// open asks the leaders of partitions for the transactions that are open there.
func open(ctx context.Context, admin *kadm.Client, partitions kadm.TopicsSet) (found []Open, err error) {
	described, err := admin.DescribeProducers(ctx, partitions)
	if err != nil {
		return nil, fmt.Errorf("cannot describe producers: %w", err)
	}
	for _, p := range described.SortedPartitions() {
		if p.Err != nil {
			return nil, fmt.Errorf("cannot describe the producers of topic %s, partition %d: %w", p.Topic, p.Partition, p.Err)
		}
	}
	for _, p := range described.SortedProducers() {
		if p.CurrentTxnStartOffset >= 0 {
			found = append(found, Open{
				Topic: p.Topic, Partition: p.Partition, From: p.CurrentTxnStartOffset, Last: p.LastTimestamp,
				Producer: p.ProducerID, Epoch: p.ProducerEpoch, CoordinatorEpoch: p.CoordinatorEpoch,
			})
		}
	}
	return found, nil
}

// ask asks the coordinators what they know of transactions.
func ask(ctx context.Context, admin *kadm.Client, found []Open) error {
	ids := map[int64]string{}
	for _, o := range found {
		ids[o.Producer] = ""
	}
	listed, err := admin.ListTransactions(ctx, slices.Collect(maps.Keys(ids)), nil)
	if err != nil { // with a part of the answer, others would look as if nobody knew of them
		return fmt.Errorf("cannot list transactions: %w", err)
	}
	if len(listed) == 0 {
		for i := range found {
			found[i].IsLost = true
		}
		return nil
	}
	described, err := admin.DescribeTransactions(ctx, listed.TransactionalIDs()...)
	if err != nil {
		return fmt.Errorf("cannot describe transactions: %w", err)
	}
	for _, l := range listed {
		ids[l.ProducerID] = l.TxnID
	}
	for i := range found {
		o := &found[i]
		o.ID = ids[o.Producer]
		d, ok := described[o.ID]
		if ok && d.Err != nil && !errors.Is(d.Err, kerr.TransactionalIDNotFound) {
			return fmt.Errorf("cannot describe transaction %s: %w", o.ID, d.Err)
		}
		o.IsLost = !ok || !d.Topics.Lookup(o.Topic, o.Partition)
	}
	return nil
}

// maxTimeout is what Kafka sets transaction.max.timeout.ms to.
const maxTimeout = 15 * time.Minute

// longest is how old a transaction may become on these brokers. Who may not read
// their settings goes by Kafka's own, as kafka-transactions.sh does.
func longest(ctx context.Context, admin *kadm.Client) (time.Duration, error) {
	brokers, err := admin.ListBrokers(ctx)
	if err != nil {
		return 0, fmt.Errorf("cannot list brokers: %w", err)
	}
	configs, err := admin.DescribeBrokerConfigs(ctx, brokers.NodeIDs()...)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return maxTimeout, nil
	}
	if err != nil {
		return 0, fmt.Errorf("cannot read transaction.max.timeout.ms: %w", err)
	}
	longest := time.Duration(0)
	for _, broker := range configs {
		for _, c := range broker.Configs {
			if c.Key != "transaction.max.timeout.ms" {
				continue
			}
			ms, err := strconv.ParseInt(c.MaybeValue(), 10, 64)
			if err != nil {
				return 0, fmt.Errorf("broker %s: transaction.max.timeout.ms is %q: %w", broker.Name, c.MaybeValue(), err)
			}
			longest = max(longest, time.Duration(ms)*time.Millisecond)
		}
	}
	return cmp.Or(longest, maxTimeout), nil
}

// Abort writes the end of a transaction that hangs. There is no way back: what it
// holds is never read by readers of committed records.
func Abort(ctx context.Context, admin *kadm.Client, o Open) error {
	set := kadm.TopicsSet{}
	set.Add(o.Topic, o.Partition)
	written, err := admin.WriteTxnMarkers(ctx, kadm.TxnMarkers{
		ProducerID: o.Producer, ProducerEpoch: o.Epoch, CoordinatorEpoch: max(o.CoordinatorEpoch, 0), Topics: set,
	})
	for _, byTopic := range written {
		for _, t := range byTopic.Topics {
			for _, p := range t.Partitions {
				err = errors.Join(err, p.Err)
			}
		}
	}
	if err != nil {
		return fmt.Errorf("cannot write the end of the transaction: %w", err)
	}
	return nil
}
