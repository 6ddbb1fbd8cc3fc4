// Package txn finds open transactions that block read_committed consumers, and aborts hanging and orphaned ones.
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
	From             int64 // offset of the transaction's first record in the partition
	Last             int64 // timestamp of its latest record in the partition, in ms
	Producer         int64
	Epoch            int16
	CoordinatorEpoch int32 // from the producer's last marker in the partition, or -1

	ID          string    // transactional id; empty if no coordinator knows of the producer
	IsLost      bool      // no coordinator tracks the transaction for this partition
	IsHanging   bool      // lost, and older than transaction.max.timeout.ms
	HangsBeyond time.Time // time after which a lost transaction counts as hanging
}

// Find returns the open transactions in the given partitions, in partition order.
//
// Like kafka-transactions.sh find-hanging, it follows KIP-664: a transaction hangs if its latest record is older than
// transaction.max.timeout.ms and no coordinator lists the partition in the producer's current transaction. Event-time
// timestamps make the age unreliable, and a transaction can end between two requests, so Find checks the partitions
// again at the end. A coordinator drops a partition only after writing its marker.
func Find(ctx context.Context, admin *kadm.Client, partitions kadm.TopicsSet) ([]Open, error) {
	found, err := open(ctx, admin, partitions)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	if err := checkCoordinators(ctx, admin, found); err != nil {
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
	maxAge, err := brokerMaxTimeout(ctx, admin)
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

// isSame reports whether o and p are the same transaction in the same partition.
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
			return nil, fmt.Errorf("cannot describe the producers of topic %s, partition %d: %w", p.Topic, p.Partition,
				&kadm.ErrAndMessage{Err: p.Err, ErrMessage: p.ErrMessage})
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

// checkCoordinators sets the ID and IsLost fields of found from the transaction coordinators' state.
func checkCoordinators(ctx context.Context, admin *kadm.Client, found []Open) error {
	ids := map[int64]string{}
	for _, o := range found {
		ids[o.Producer] = ""
	}
	listed, err := List(ctx, admin, ListTimeout, slices.Collect(maps.Keys(ids)), nil)
	for _, l := range listed {
		ids[l.ProducerID] = l.TxnID
	}
	// A partial listing suffices if it has every producer. Otherwise it would make live transactions look lost.
	if err != nil && slices.ContainsFunc(found, func(o Open) bool { return ids[o.Producer] == "" }) {
		return err
	}
	if len(listed) == 0 {
		for i := range found {
			found[i].IsLost = true
		}
		return nil
	}
	described, err := Describe(ctx, admin, listed.TransactionalIDs()...)
	if err != nil {
		return fmt.Errorf("cannot describe transactions: %w", err)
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

// defaultMaxTimeout is Kafka's default for transaction.max.timeout.ms.
const defaultMaxTimeout = 15 * time.Minute

// brokerMaxTimeout returns the largest transaction.max.timeout.ms of all brokers. Without the ACL to read it, it
// returns the default, as kafka-transactions.sh does.
func brokerMaxTimeout(ctx context.Context, admin *kadm.Client) (time.Duration, error) {
	brokers, err := admin.ListBrokers(ctx)
	if err != nil {
		return 0, fmt.Errorf("cannot list brokers: %w", err)
	}
	configs, err := admin.DescribeBrokerConfigs(ctx, brokers.NodeIDs()...)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return defaultMaxTimeout, nil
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
				return 0, fmt.Errorf("broker %s: cannot parse transaction.max.timeout.ms value %q: %w", broker.Name, c.MaybeValue(), err)
			}
			longest = max(longest, time.Duration(ms)*time.Millisecond)
		}
	}
	return cmp.Or(longest, defaultMaxTimeout), nil
}

// Abort writes an abort marker for a hanging transaction. This is irreversible: read_committed consumers will never see
// its records.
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
		return fmt.Errorf("cannot write the abort marker for a hanging transaction: %w", err)
	}
	return nil
}
