package client

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// An OffsetLister lists end offsets that cover every record that was acknowledged before the call. Use it instead of kadm wherever an
// end offset that is too low would give a wrong result.
//
// Kafka has no leader leases. A broker that was paused or cut off from the controller keeps answering Metadata and ListOffsets
// requests as the leader of partitions that have moved on without it, and reports their old end. A restore up to that offset would
// lose state. Sending the leader epoch does not help, because the client may have learned it from the same broker.
//
// The lister therefore asks the in-sync replicas for the leader epoch, and waits until a majority of them, counting the leader, know
// of no newer one. With three replicas and min.insync.replicas=2, a new leader cannot acknowledge a record before both other brokers
// know its epoch, so either of them reveals it. An offset from an older epoch is then listed again. The client must therefore
// reach followers too, unless the leader is the only in-sync replica.
type OffsetLister struct{ Client *kgo.Client }

// confirmTimeout limits the wait for replicas. The controller needs about as long to remove a failed broker from the in-sync replicas.
const confirmTimeout = 10 * time.Second

// ListEndOffsets returns high watermarks. A partition whose leader cannot be confirmed has a retriable error.
func (l OffsetLister) ListEndOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	const readUncommitted = 0
	listed, err := kadm.NewClient(l.Client).ListEndOffsets(ctx, topics...)
	return listed, l.confirm(ctx, listed, readUncommitted, err)
}

// ListCommittedOffsets is like ListEndOffsets, but returns last stable offsets.
func (l OffsetLister) ListCommittedOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	const readCommitted = 1
	listed, err := kadm.NewClient(l.Client).ListCommittedOffsets(ctx, topics...)
	return listed, l.confirm(ctx, listed, readCommitted, err)
}

// confirm replaces each listed offset that is not known to come from the current leader. It passes on listErr, the error of the
// listing, with which some offsets may still be valid.
func (l OffsetLister) confirm(ctx context.Context, listed kadm.ListedOffsets, isolation int8, listErr error) error {
	req := kmsg.NewPtrMetadataRequest()
	for topic := range listed {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	if len(req.Topics) == 0 {
		return listErr
	}
	cached, err := l.Client.RequestCachedMetadata(ctx, req, 0)
	if err != nil {
		clear(listed)
		return err
	}
	leaders := l.agreeOnLeaders(ctx, req, cached)
	listed.Each(func(o kadm.ListedOffset) { listed[o.Topic][o.Partition] = l.confirmed(ctx, leaders, o, isolation) })
	return listErr
}

// confirmed returns o if it comes from the agreed leader or a later one. Otherwise it lists the offset again, or sets an error.
func (l OffsetLister) confirmed(ctx context.Context, leaders leaderships, o kadm.ListedOffset, isolation int8) kadm.ListedOffset {
	switch leader := leaders[TopicPartition{o.Topic, o.Partition}]; {
	case o.Err != nil:
	case leader == nil:
		o.Err = kerr.UnknownTopicOrPartition
	case !leader.isConfirmed():
		o.Err = fmt.Errorf("too few of the in-sync replicas %v have confirmed that broker %d is the leader; "+
			"if this lasts, check that this process can reach every broker: %w",
			leader.inSync, leader.broker, kerr.LeaderNotAvailable)
	case o.LeaderEpoch < leader.epoch:
		o.Offset, o.Err = l.listAt(ctx, leader, o, isolation)
		o.LeaderEpoch = leader.epoch
	}
	return o
}

// agreeOnLeaders returns the newest known leader of each partition, once all are confirmed or no further answer can be expected.
func (l OffsetLister) agreeOnLeaders(ctx context.Context, req *kmsg.MetadataRequest, cached *kmsg.MetadataResponse) leaderships {
	type answer struct {
		broker int32
		resp   kmsg.Response // nil after an error
	}
	// Requests that are no longer needed may finish, because a canceled request would cost its connection.
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	var requests sync.WaitGroup
	defer func() { go func() { requests.Wait(); cancel() }() }()
	answers, returned := make(chan answer), make(chan struct{})
	defer close(returned)

	leaders, asked := leaderships{}, map[int32]bool{}
	leaders.learn(-1, cached)
	for waiting := 0; ; waiting-- {
		followers := leaders.unconfirmedFollowers()
		for _, broker := range followers {
			if asked[broker] {
				continue
			}
			asked[broker], waiting = true, waiting+1
			own := *req // the client sets the version
			requests.Go(func() {
				resp, err := l.Client.Broker(int(broker)).RetriableRequest(ctx, &own)
				if err != nil {
					resp = nil
				}
				select {
				case answers <- answer{broker, resp}:
				case <-returned:
				}
			})
		}
		if len(followers) == 0 || waiting == 0 {
			return leaders
		}
		if a := <-answers; a.resp != nil {
			leaders.learn(a.broker, a.resp.(*kmsg.MetadataResponse))
		}
	}
}

// listAt lists a partition's end at a leader, which rejects the request in any other epoch.
func (l OffsetLister) listAt(ctx context.Context, leader *leadership, o kadm.ListedOffset, isolation int8) (int64, error) {
	const latest = -1
	if leader.broker < 0 {
		return -1, kerr.LeaderNotAvailable
	}
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.Timestamp = o.Partition, leader.epoch, latest
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = isolation
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: o.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := l.Client.Broker(int(leader.broker)).RetriableRequest(ctx, req)
	if err != nil {
		return -1, err
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			return p.Offset, kerr.ErrorForCode(p.ErrorCode)
		}
	}
	return -1, kerr.UnknownTopicOrPartition
}
